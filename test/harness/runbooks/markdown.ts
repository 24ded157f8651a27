export interface CodeBlock {
  readonly language: string;
  readonly text: string;
  /** The line number of the opening fence, starting at 1. */
  readonly line: number;
}

/** The fenced blocks of a Markdown text, in order. */
export function codeBlocks(markdown: string): readonly CodeBlock[] {
  const blocks: CodeBlock[] = [];
  let open: { language: string; line: number; text: string[]; indent: string } | undefined;
  for (const [at, line] of markdown.split("\n").entries()) {
    const [fence, indent = "", language = ""] = /^( *)```(\w*)\s*$/.exec(line) ?? [];
    if (open === undefined) {
      if (fence !== undefined) open = { language, line: at + 1, text: [], indent };
    } else if (fence !== undefined) {
      blocks.push({ language: open.language, line: open.line, text: open.text.join("\n") });
      open = undefined;
    } else {
      open.text.push(line.startsWith(open.indent) ? line.slice(open.indent.length) : line);
    }
  }
  if (open !== undefined) throw new Error(`the code block at line ${open.line} is not closed`);
  return blocks;
}

/** The inline code spans and shell blocks of a page. */
export function commandTexts(markdown: string): readonly string[] {
  const shell = codeBlocks(markdown).filter(({ language }) => ["", "sh"].includes(language));
  const prose = markdown.replace(/^ *```[\s\S]*?^ *```/gm, "");
  return [
    ...shell.map(({ text }) => text.replace(/\\\n/g, " ")),
    ...[...prose.matchAll(/`([^`\n]+)`/g)].map(([, code]) => code as string),
  ];
}

/** The anchors of a Markdown text's headings. */
export function anchors(markdown: string): ReadonlySet<string> {
  const headings = markdown.matchAll(/^#{1,6} (.+)$/gm);
  return new Set(
    [...headings].map(([, title]) =>
      (title as string)
        .toLowerCase()
        .replace(/[^\p{L}\p{N} _-]/gu, "")
        .replace(/ /g, "-"),
    ),
  );
}
