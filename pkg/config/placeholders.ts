/** `${NAME}`, Kubernetes' `$(NAME)`, and a template's `{{ name }}`. */
const DELIMITED =
  /\$\{[A-Za-z_]\w*(?::?[-=?+][^}]*)?\}|\$\([A-Z_][A-Z\d_]*\)|\{\{ *\.?[A-Za-z_][\w. ]*\}\}/;
/** `./$NAME` is the way to name a directory that starts with a dollar sign. */
const BARE = /(?<!^\.\/)\$[A-Z_][A-Z\d_]+(?![A-Za-z\d])|%[A-Z_]{3,}%(?![A-Za-z\d])/;
/** A generated secret may contain `$` or `%`, so these forms must be the whole secret or password. */
const BARE_SECRET = /(?:^|:)(?:\$[A-Z_][A-Z\d_]+|\$[a-z]+(?:_[a-z]+)+|%[A-Z_]{3,}%)$/;

/** Whether a value contains a reference to a variable that nothing has expanded. */
export function hasPlaceholder(text: string, isSecret: boolean): boolean {
  return DELIMITED.test(text) || (isSecret ? BARE_SECRET : BARE).test(text);
}
