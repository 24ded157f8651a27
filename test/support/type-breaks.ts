/**
 * Finds the changes of a module's types that stop a program from compiling. Assignability alone
 * cannot: two copies of a class with private fields, or of a branded type, are never assignable.
 * A new member of a union, such as an error code, is no break; a result that may newly be missing is.
 */

import ts from "typescript";

/** Whether the program receives a value of the type, or supplies it. */
type Direction = "result" | "argument";

const NULLISH = ts.TypeFlags.Undefined | ts.TypeFlags.Null | ts.TypeFlags.Void;
const UNCHECKED = ts.TypeFlags.Any | ts.TypeFlags.Never | ts.TypeFlags.InstantiableNonPrimitive;
/** Generic types can expand without end. */
const DEPTH_MAX = 24;

const membersOf = (type: ts.Type): readonly ts.Type[] => (type.isUnion() ? type.types : [type]);
const isOptional = ({ flags }: ts.Symbol): boolean => (flags & ts.SymbolFlags.Optional) !== 0;
const isNullable = (type: ts.Type): boolean => membersOf(type).some(({ flags }) => flags & NULLISH);
const isObject = (type: ts.Type): boolean =>
  type.isIntersection() ? type.types.every(isObject) : (type.flags & ts.TypeFlags.Object) !== 0;
const withoutBrand = (type: ts.Type): ts.Type =>
  (type.isIntersection() && type.types.find((one) => !isObject(one))) || type;

class Comparison {
  readonly #checker: ts.TypeChecker;
  readonly #ids = new Map<ts.Type, number>();
  readonly #results = new Map<string, readonly string[]>();
  #depth = 0;

  constructor(checker: ts.TypeChecker) {
    this.#checker = checker;
  }

  exports(oldFile: ts.SourceFile, newFile: ts.SourceFile): string[] {
    const checker = this.#checker;
    const current = this.#exportsOf(newFile);
    return [...this.#exportsOf(oldFile)].flatMap(([name, old]) => {
      const now = current.get(name);
      const compare = (meaning: ts.SymbolFlags, typeOf: (symbol: ts.Symbol) => ts.Type) => {
        if (!(old.flags & meaning)) return [];
        if (now === undefined || !(now.flags & meaning)) return [`${name} is missing`];
        // The value of a constant, such as the newest format level, may change.
        return this.#compare(name, typeOf(old), typeOf(now), "result");
      };
      return [
        ...compare(ts.SymbolFlags.Value, (one) =>
          checker.getBaseTypeOfLiteralType(checker.getTypeOfSymbol(one)),
        ),
        ...compare(ts.SymbolFlags.Type, (one) => checker.getDeclaredTypeOfSymbol(one)),
      ];
    });
  }

  #exportsOf(file: ts.SourceFile): ReadonlyMap<string, ts.Symbol> {
    const checker = this.#checker;
    const all = checker.getExportsOfModule(checker.getSymbolAtLocation(file) as ts.Symbol);
    return new Map(
      all.map((one) => [
        one.name,
        one.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one,
      ]),
    );
  }

  #compare(path: string, old: ts.Type, now: ts.Type, direction: Direction): string[] {
    if (old === now || this.#depth >= DEPTH_MAX) return [];
    for (const type of [old, now]) if (!this.#ids.has(type)) this.#ids.set(type, this.#ids.size);
    const key = `${this.#ids.get(old)} ${this.#ids.get(now)} ${direction}`;
    if (!this.#results.has(key)) {
      // A recursive type is assumed to be compatible while it is being compared.
      this.#results.set(key, []);
      this.#depth += 1;
      this.#results.set(
        key,
        this.#types(withoutBrand(old), withoutBrand(now), direction).slice(0, 10),
      );
      this.#depth -= 1;
    }
    return (this.#results.get(key) ?? []).map((problem) => path + problem);
  }

  #types(old: ts.Type, now: ts.Type, direction: Direction): readonly string[] {
    const checker = this.#checker;
    const isResult = direction === "result";
    if ((old.flags | now.flags) & UNCHECKED) return [];
    if ((isResult ? old : now).flags & (ts.TypeFlags.Unknown | ts.TypeFlags.Void)) return [];
    if (old.isUnion() || now.isUnion()) return this.#unions(old, now, direction);
    if (isObject(old) && isObject(now)) return this.#objects(old, now, direction);
    const fits = isResult
      ? checker.isTypeAssignableTo(now, old)
      : checker.isTypeAssignableTo(old, now);
    return fits ? [] : [` is no longer ${checker.typeToString(old)}`];
  }

  #unions(old: ts.Type, now: ts.Type, direction: Direction): readonly string[] {
    if (direction === "result" && isNullable(now) && !isNullable(old)) return [" may be missing"];
    if (direction === "result" && !old.isUnion() && !old.isLiteral())
      return membersOf(now).flatMap((one) => this.#compare("", old, one, direction));
    return membersOf(old).flatMap((member) => {
      if (direction === "result" && member.flags & NULLISH) return [];
      let closest: readonly string[] | undefined;
      for (const candidate of membersOf(now)) {
        const problems = this.#compare("", member, candidate, direction);
        if (problems.length === 0) return [];
        if (isObject(candidate) && problems.length < (closest?.length ?? Infinity))
          closest = problems;
      }
      return closest ?? [` no longer includes ${this.#checker.typeToString(member)}`];
    });
  }

  #objects(old: ts.Type, now: ts.Type, given: Direction): readonly string[] {
    const checker = this.#checker;
    const { target } = old as Partial<ts.TypeReference>;
    if (target !== undefined && target === (now as ts.TypeReference).target) {
      const current = checker.getTypeArguments(now as ts.TypeReference);
      return checker
        .getTypeArguments(old as ts.TypeReference)
        .flatMap((one, at) => this.#compare(`<${at}>`, one, current[at] ?? one, given));
    }
    // Only the library creates instances of its classes.
    const direction = (old.getSymbol()?.flags ?? 0) & ts.SymbolFlags.Class ? "result" : given;
    const oldProperties = this.#propertiesOf(old);
    const newProperties = this.#propertiesOf(now);
    const problems: string[] = [];
    for (const [name, property] of oldProperties) {
      const current = newProperties.get(name);
      if (current === undefined) problems.push(`.${name} is missing`);
      else problems.push(...this.#symbols(`.${name}`, property, current, direction));
    }
    for (const [name, property] of direction === "argument" ? newProperties : []) {
      const before = oldProperties.get(name);
      if (!isOptional(property) && (before === undefined || isOptional(before)))
        problems.push(`.${name} is required`);
    }
    const values = old.getStringIndexType();
    if (values !== undefined)
      problems.push(
        ...this.#compare(
          "[]",
          values,
          now.getStringIndexType() ?? checker.getUndefinedType(),
          direction,
        ),
      );
    for (const kind of [ts.SignatureKind.Call, ts.SignatureKind.Construct])
      for (const signature of checker.getSignaturesOfType(old, kind)) {
        const overloads = checker
          .getSignaturesOfType(now, kind)
          .map((one) => this.#signatures(signature, one, direction));
        problems.push(...(overloads.sort((a, b) => a.length - b.length)[0] ?? ["() is missing"]));
      }
    return problems;
  }

  #signatures(old: ts.Signature, now: ts.Signature, direction: Direction): string[] {
    const opposite = direction === "result" ? "argument" : "result";
    const problems = old.parameters.flatMap((parameter, at) => {
      const current = now.parameters[at];
      return current === undefined
        ? [`(${at}) is missing`]
        : this.#symbols(`(${at})`, parameter, current, opposite);
    });
    if (direction === "result" && this.#arity(now) > this.#arity(old))
      problems.push("() needs more arguments");
    return [
      ...problems,
      ...this.#compare("()", old.getReturnType(), now.getReturnType(), direction),
    ];
  }

  #arity({ parameters }: ts.Signature): number {
    return parameters.filter(
      ({ valueDeclaration: node }) =>
        node &&
        ts.isParameter(node) &&
        !node.dotDotDotToken &&
        !this.#checker.isOptionalParameter(node),
    ).length;
  }

  #symbols(path: string, old: ts.Symbol, now: ts.Symbol, direction: Direction): string[] {
    const checker = this.#checker;
    const node = now.valueDeclaration;
    // In the source, the type of a parameter with a default does not include `undefined`.
    const isVariable = (now.flags & ts.SymbolFlags.Property) === 0;
    const hasDefault =
      isVariable && node !== undefined && ts.isParameter(node) && node.initializer !== undefined;
    const type = checker.getTypeOfSymbol(now);
    const current = hasDefault ? checker.getNullableType(type, ts.TypeFlags.Undefined) : type;
    return this.#compare(path, checker.getTypeOfSymbol(old), current, direction);
  }

  /** The public properties. A symbol key is identified by its name. */
  #propertiesOf(type: ts.Type): ReadonlyMap<string, ts.Symbol> {
    const isPublic = ({ name, valueDeclaration: node }: ts.Symbol): boolean =>
      !name.startsWith("#") &&
      !(
        node && ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier
      );
    return new Map(
      type
        .getProperties()
        .filter(isPublic)
        .map((one) => [one.name.replace(/@\d+$/, ""), one]),
    );
  }
}

/** @param modules - the paths of each module's old and new declarations or sources */
export function findTypeBreaks(modules: readonly (readonly [string, string])[]): string[] {
  const program = ts.createProgram(modules.flat(), {
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2022,
    lib: ["lib.es2023.d.ts", "lib.esnext.disposable.d.ts"],
    types: ["node"],
  });
  const comparison = new Comparison(program.getTypeChecker());
  const fileOf = (path: string) => program.getSourceFile(path) as ts.SourceFile;
  return modules.flatMap(([old, now]) => comparison.exports(fileOf(old), fileOf(now)));
}
