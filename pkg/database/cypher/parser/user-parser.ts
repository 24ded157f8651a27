import { syntaxError } from "../errors.ts";
import { ONE_DATABASE } from "../out-of-scope.ts";
import { unsupportedAdministration } from "./administration.ts";
import type { UserArgument, UserCommand } from "./ast.ts";
import { QueryParser } from "./query-parser.ts";

type Settings = {
  -readonly [Name in "password" | "changeRequired" | "suspended"]?: Extract<
    UserCommand,
    { readonly kind: "alter" }
  >[Name];
};

const UNSUPPORTED_CLAUSES = [
  ["SET ENCRYPTED PASSWORD", "Neo4j's hashes cannot serve SCRAM; set a plaintext password"],
  ["SET HOME DATABASE", ONE_DATABASE],
  ["REMOVE HOME DATABASE", ONE_DATABASE],
  ["SET AUTH", "users have only passwords; use SET PASSWORD"],
  ["REMOVE AUTH", "users have only passwords"],
  ["REMOVE ALL AUTH", "users have only passwords"],
] as const;

/** Parses Neo4j's commands that create, change and drop users, and that grant and revoke roles. */
export class UserParser extends QueryParser {
  /** @returns undefined, consuming nothing, if the statement is of another kind */
  protected userCommand(): UserCommand | undefined {
    if (this.acceptWords("CREATE", "OR", "REPLACE", "USER")) return this.createUser(true);
    if (this.acceptWords("CREATE", "USER")) return this.createUser(false);
    if (this.acceptWords("ALTER", "CURRENT", "USER")) return this.changePassword();
    if (this.acceptWords("ALTER", "USER")) return this.alterUser();
    if (this.acceptWords("DROP", "USER")) return { kind: "drop", ...this.existingUser() };
    if (this.acceptWords("RENAME", "USER")) {
      const user = this.existingUser();
      this.expectWord("TO");
      return { kind: "rename", ...user, to: this.userName("the new name") };
    }
    if (this.acceptRoleVerb("GRANT")) return this.roleChange("grant", "TO");
    return this.acceptRoleVerb("REVOKE") ? this.roleChange("revoke", "FROM") : undefined;
  }

  /** `GRANT ROLE MANAGEMENT ON DBMS` grants a privilege. */
  private acceptRoleVerb(verb: string): boolean {
    if (this.isWord("MANAGEMENT", 2) && this.isWord("ON", 3)) return false;
    return this.acceptWords(verb, "ROLE") || this.acceptWords(verb, "ROLES");
  }

  private createUser(replaces: boolean): UserCommand {
    const name = this.userName("a user name");
    const at = this.token.start;
    const skips = this.acceptWords("IF", "NOT", "EXISTS");
    if (replaces && skips) {
      const message = "OR REPLACE and IF NOT EXISTS exclude each other: remove one";
      throw syntaxError("UnexpectedSyntax", message, at);
    }
    const { password, changeRequired = true, suspended = false } = this.userSettings();
    if (password === undefined) throw this.unexpected("SET PASSWORD with a string or a parameter");
    const onConflict = replaces ? "replace" : skips ? "skip" : "fail";
    return { kind: "create", name, password, changeRequired, suspended, onConflict };
  }

  private alterUser(): UserCommand {
    const user = this.existingUser();
    const settings = this.userSettings();
    if (Object.keys(settings).length === 0) throw this.unexpected("SET PASSWORD or SET STATUS");
    return { kind: "alter", ...user, ...settings };
  }

  private changePassword(): UserCommand {
    for (const word of ["SET", "PASSWORD", "FROM"]) this.expectWord(word);
    const oldPassword = this.password();
    this.expectWord("TO");
    return { kind: "change-password", oldPassword, password: this.password() };
  }

  private roleChange(kind: "grant" | "revoke", preposition: string): UserCommand {
    const roles = this.userNames("a role");
    this.expectWord(preposition);
    return { kind, roles, names: this.userNames("a user name") };
  }

  private existingUser(): { readonly name: UserArgument; readonly ifExists: boolean } {
    return { name: this.userName("a user name"), ifExists: this.acceptWords("IF", "EXISTS") };
  }

  private userSettings(): Settings {
    const settings: Settings = {};
    const set = <Name extends keyof Settings>(name: Name, value: Settings[Name]): void => {
      if (name in settings) throw this.unexpected("each setting only once");
      settings[name] = value;
    };
    for (;;) {
      this.refuseUnsupportedClause();
      if (this.acceptWords("SET", "STATUS")) set("suspended", this.isSuspended());
      else if (this.acceptWords("SET", "PASSWORD", "CHANGE"))
        set("changeRequired", this.isRequired());
      else if (this.acceptWords("SET")) {
        this.acceptWords("PLAINTEXT");
        if (!this.acceptWords("PASSWORD")) throw this.unexpected("PASSWORD or STATUS");
        set("password", this.password());
        if (this.acceptWords("CHANGE")) set("changeRequired", this.isRequired());
      } else return settings;
    }
  }

  private refuseUnsupportedClause(): void {
    const at = this.token.start;
    for (const [clause, instead] of UNSUPPORTED_CLAUSES)
      if (this.acceptWords(...clause.split(" ")))
        throw unsupportedAdministration(clause, instead, at);
  }

  private isSuspended(): boolean {
    if (this.acceptWords("SUSPENDED")) return true;
    if (this.acceptWords("ACTIVE")) return false;
    throw this.unexpected("ACTIVE or SUSPENDED");
  }

  private isRequired(): boolean {
    const isNegated = this.acceptWords("NOT");
    this.expectWord("REQUIRED");
    return !isNegated;
  }

  private password(): UserArgument {
    if (this.token.kind === "parameter") return { parameter: this.next().text };
    if (this.token.kind === "string") return this.next().text;
    throw this.unexpected("a password in quotes, or a parameter");
  }

  private userName(what: string): UserArgument {
    return this.token.kind === "parameter" ? { parameter: this.next().text } : this.name(what);
  }

  private userNames(what: string): readonly UserArgument[] {
    const names = [this.userName(what)];
    while (this.acceptSymbol(",")) names.push(this.userName(what));
    return names;
  }
}
