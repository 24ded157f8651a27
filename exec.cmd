@rem cmd.exe has no exec. npm scripts use it so that signals reach Node instead of a shell.
@%*
