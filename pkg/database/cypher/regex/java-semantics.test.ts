import { describe, expect, it } from "vitest";
import { toMatches } from "../executor/expressions/regular-expression.ts";

const r = String.raw;

/** A pattern, a string that it matches in Java, and a string that it does not match. */
const CASES: readonly (readonly [string, string, string])[] = [
  [r`\Qa.b\E`, "a.b", "axb"],
  [r`\Qa\\E+\Q(`, r`a\\(`, "a("],
  [r`[a\Q-]\Ez]`, "]", "b"],
  [r`\Aab\z`, "ab", "Aabz"],
  [r`a\Z\r\n`, "a\r\n", "a"],
  [r`a$\s+`, "a\n", "a\n\n"],
  [r`(?m)a$\s+^b`, "a\r\nb", "a b"],
  [r`(?m)a\n?^b?`, "a\nb", "a\n"],
  ["(?m)a", "a", "a\na"],
  [".", "😀", "\u0085"],
  ["(?d).", "\r", "\n"],
  ["(?s:.).", "\na", "a\n"],
  ["(?:.b){1,2}", "abab", "\nb\nb"],
  ["(?:[^a]b)+", "bbcb", "bbab"],
  ["[a-z&&[^e]]", "b", "e"],
  ["[a-c[x-z]]", "y", "["],
  ["[^a[b]]", "c", "b"],
  ["[^a-z&&[aeiou]]", "b", "a"],
  ["[]a]", "]", "b"],
  [r`[\w-.]+`, "a-b.c", "a,b"],
  [r`\p{L}\-x`, "é-x", "p{L}-x"],
  [r`\pL\PL`, "é1", "éé"],
  [r`\p{Alpha}\p{Punct}`, "a$", "é$"],
  [r`(?U)\p{Alpha}\w\d`, "éé٣", "éé-"],
  [r`\p{IsGreek}\p{sc=latin}\p{IsAlphabetic}`, "αa中", "aa中"],
  [r`\p{javaLowerCase}\p{javaWhitespace}`, "é\u001c", "é\u00a0"],
  [r`\h\v`, "\u00a0\u2028", "hv"],
  [r`a\Rb`, "a\r\nb", "a\n\rb"],
  [r`\R{2}`, "\n\r", "\r\n"],
  [r`\s`, "\v", "\u00a0"],
  [r`\w\d`, "a1", "é1"],
  [r`.*\bcat\b.*`, "a cat.", "cats"],
  [r`(?U).\B.`, "éa", "é "],
  [".*(?i)ab.*", "xABx", "xAx"],
  ["a(?i)b|c", "C", "Ab"],
  ["(a(?i)b)c", "aBc", "aBC"],
  ["(?i)a(?-i:b)c", "AbC", "ABC"],
  ["(?i)aé", "Aé", "AÉ"],
  ["(?iu)aé[а-я]σ", "AÉЖς", "AEЖς"],
  ["(?iu)aß[ß]", "Aẞß", "Aßẞ"],
  ["(?i)[^a-c]", "D", "B"],
  [r`(?i)\p{Lu}`, "é", "1"],
  ["(?x) a \\  b # comment\n [c d]", "a bd", "a b "],
  ["a*+b", "aab", "aa"],
  ["a?+a", "aa", "a"],
  ["(?>a|ab)c", "ac", "abc"],
  ["(?:a|ab){2}+c", "aac", "abac"],
  ["(?>(?:|a)*)b?", "b", "a"],
  ["..(?<=a{1,2}+)b", "aab", "abb"],
  [r`(?<quote>['"]).*\k<quote>`, "'a'", "'a\""],
  [r`(a)?b\1`, "aba", "b"],
  [r`(?:(a)|b)+\1`, "aba", "ab"],
  [r`(?i)(a)\1(?-i)\1`, "aAa", "aAA"],
  [r`(a)\11`, "aa1", "a\t"],
  [r`\0101\x41\x{1F600}\u0041\ud83d\ude00\cJ\e\a`, "AA😀A😀\n\u001b\u0007", "A"],
  ["a]}", "a]}", "a"],
];

describe("Java's regular expressions", () => {
  it.each(CASES)("%j matches %j and not %j", (pattern, matching, other) => {
    const matches = toMatches(pattern, 0);
    expect([matches(matching), matches(other)]).toEqual([true, false]);
  });

  it.each([
    [r`\y`, r`\y is not a valid escape`],
    [r`\Aa{`, "literal brace"],
    ["a{2,1}", "maximum below its minimum"],
    ["*a", "nothing to repeat"],
    ["[z-a]", "no valid end"],
    ["(a", "closing )"],
    ["a)|(b", "no opening ("],
    ["(?g)a", "unknown inline flag"],
    ["(?<a>x)(?<a>y)", "two groups are named a"],
    [r`\k<a>`, "no group named a"],
    [r`\p{InGreek}`, "do not support the Unicode block"],
    [r`\X`, "do not support grapheme clusters"],
    [r`\N{DIGIT ONE}`, "do not support character names"],
    ["(?c)a", "do not support canonical equivalence"],
    ["[a&&]", "do not support && without a right operand"],
    ["[a-z&&[a-c]d&&e]", "do not support a mixed operand"],
  ])("rejects %j", (pattern, reason) => {
    expect(() => toMatches(pattern, 0)).toThrow(reason);
  });

  it.each([r`\u{41}`, r`\p{Letter}+`, r`(?i){"a":\s\d}`, "[^]", r`[\b]`])(
    "rejects %j, which only JavaScript accepts",
    (pattern) => expect(() => toMatches(pattern, 0)).toThrow("Invalid regular expression"),
  );

  it("rejects a pattern that exhausts the stack", () => {
    expect(() => toMatches("(".repeat(100_000), 0)).toThrow("nested too deeply");
  });

  it("matches a back reference in a long string", () => {
    expect(toMatches(r`(.).*\1`, 0)(`a${"b".repeat(50_000)}a`)).toBe(true);
  });

  it("stops excessive backtracking in a pattern with a back reference", () => {
    expect(() => toMatches(r`(a+)+\1b`, 0)("a".repeat(60))).toThrow("takes too long");
  });
});
