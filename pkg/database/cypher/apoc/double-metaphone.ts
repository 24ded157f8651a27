/** The primary code of Lawrence Philips's Double Metaphone, for words of ASCII letters. */

const CODE_LENGTH = 4;
/** Rules look at the whole word from each position, which takes quadratic time. */
const LETTERS_MAX = 256;
const VOWEL = "[AEIOUY]";
/** These test the whole word, from any position. */
const NOT_SLAVIC = "(?<=^(?!.*(?:[WK]|CZ)).*)";
const GERMANIC = "(?<=^(?=SCH).*)";

/** At each position the first matching rule consumes its letters and adds its sound. */
const RULES: readonly (readonly [pattern: string, sound: string])[] = [
  ["^(?:[GKP](?=N)|W(?=R)|P(?=S))", ""],
  [`^${VOWEL}`, "A"],
  ["BB?", "P"],
  [`CH(?=IA)|(?<=[^AEIOUY]A)CH(?![IE])|(?<=[BM]A)CH(?=ER)|(?<!^)CH(?=AE)`, "K"],
  ["^CA(?=ESAR)", "S"],
  [
    `^CH(?=ARAC|ARIS|OR(?!E)|YM|IA|EM)|${GERMANIC}CH|(?<=OR)CH(?=ES|ID)|(?<=AR)CH(?=IT)|CH(?=[TS])`,
    "K",
  ],
  ["(?<=[AOUE]|^)CH(?=[LRNMBHFVW]|$)|(?<=^(?=MC).+)CH", "K"],
  ["CH|CCI(?=A)", "X"],
  ["(?<!WI)CZ", "S"],
  ["(?<=^A)CC(?:[IE]|H(?!U))|(?<=U)CCE(?=[ES])", "KS"],
  ["(?<!^M)CC(?:[IE]|H(?!U))", "X"],
  ["(?<!^M)CC|C[KGQ]", "K"],
  ["C[IEY]", "S"],
  ["C(?:C(?![EI]))?", "K"],
  ["DG[IEY]", "J"],
  ["DG", "TK"],
  ["D[TD]?", "T"],
  ["FF?|VV?|PH", "F"],
  ["^GH(?=I)", "J"],
  [`(?<!${VOWEL})GH`, "K"],
  ["(?<=[BHD]..?|[BH]...)GH", ""],
  ["(?<=[CGLRT].U)GH", "F"],
  ["(?<=I)GH", ""],
  ["GH", "K"],
  [`(?<=^${VOWEL})${NOT_SLAVIC}GN`, "KN"],
  [`${NOT_SLAVIC}GN(?!EY)`, "N"],
  ["GN", "KN"],
  [`${NOT_SLAVIC}GL(?=I)`, "KL"],
  ["^G(?:Y|E(?=[SPBLYIR])|I(?=[BLNE]))", "K"],
  ["(?<=^(?![DRM]ANGER).*)(?<![EI])G(?:E(?=R)|(?<![RO]G)Y)", "K"],
  [`${GERMANIC}G(?:[EIY]|(?<=[AO]G)G(?=I))|GE(?=T)`, "K"],
  ["G[EIY]|(?<=[AO])GG(?=I)", "J"],
  ["GG?|KK?|QQ?", "K"],
  [`(?<=^|${VOWEL})H${VOWEL}`, "H"],
  ["^J(?=OSE$)", "H"],
  ["^JJ?|J(?=OSE|$)", "J"],
  [`(?<=${VOWEL})${NOT_SLAVIC}J(?=[AO])|(?<![SKL])J(?![LTKSNMBZ])J?`, "J"],
  ["JJ", ""],
  ["LL?", "L"],
  ["MM|(?<=U)MB(?=$|ER)|M", "M"],
  ["NN?", "N"],
  ["P[PB]?", "P"],
  [`(?<=IE)(?<!M[EA]IE)${NOT_SLAVIC}R$`, ""],
  ["RR?", "R"],
  ["(?<=[IY])S(?=L)", ""],
  ["^S(?=UGAR)", "X"],
  ["SH(?=EIM|OEK|OLM|OLZ)", "S"],
  ["SH", "X"],
  ["SI[OA]|SZ", "S"],
  ["SCH(?=ER|EN)", "X"],
  ["SCH(?=OO|UY|ED|EM)", "SK"],
  ["SCH", "X"],
  ["SC[IEY]", "S"],
  ["SC.?", "SK"],
  ["(?<=[AO]I)S$", ""],
  ["SS?", "S"],
  ["TIO(?=N)|TIA|TCH", "X"],
  [`TH(?=[OA]M)|${GERMANIC}TT?H`, "T"],
  ["TH|TT(?=H)", "0"],
  ["T[TD]?", "T"],
  ["WR", "R"],
  [`^W(?=${VOWEL}|H)`, "A"],
  [`(?<=^(?!SCH).*)WI[CT]Z`, "TS"],
  ["^X", "S"],
  ["(?<=[AO]U)X$", ""],
  ["X[CX]?", "KS"],
  ["ZH", "J"],
  ["ZZ?", "S"],
  [".", ""],
];

let compiled: readonly (readonly [RegExp, string])[] | undefined;

export function doubleMetaphone(word: string): string {
  compiled ??= RULES.map(([pattern, sound]) => [new RegExp(pattern, "y"), sound]);
  const text = word.slice(0, LETTERS_MAX).toUpperCase();
  let code = "";
  for (let at = 0; at < text.length && code.length < CODE_LENGTH;) {
    for (const [pattern, sound] of compiled) {
      pattern.lastIndex = at;
      if (!pattern.test(text)) continue;
      at = pattern.lastIndex;
      code += sound;
      break;
    }
  }
  return code.slice(0, CODE_LENGTH);
}
