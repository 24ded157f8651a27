import type { EventEmitter } from "node:events";
import path from "node:path";
import { inspect } from "node:util";
import { nextTick } from "../../../runtime/node/time.ts";
import type { DriverNode, NodeOf } from "../node.ts";
import { scratch } from "../scratch.ts";
import { Backup } from "./backup.ts";
import type { Callback } from "./callbacks.ts";
import { CONSTANTS } from "./constants.ts";
import { ReplicatedDatabase } from "./database.ts";
import { HANDLE } from "./handle.ts";
import { Statement } from "./statement.ts";

type Class = new (...args: unknown[]) => EventEmitter & { readonly open?: boolean };
type ClassName = "Database" | "Statement" | "Backup";
type RealModule = Record<ClassName, Class> & { verbose(): unknown };

/** The exports of the package `sqlite3`. */
export type Sqlite3Module = RealModule & Record<string, unknown>;

const TRACED_METHODS = ["prepare", "get", "run", "all", "each", "map", "close", "exec"];

/** @param loadReal - loads the real package, which opens every file that `nodeOf` does not claim */
export function sqlite3Module(nodeOf: NodeOf, loadReal: () => unknown): Sqlite3Module {
  let real: RealModule | undefined;
  let isVerbose = false;
  /** Returns a class of both kinds of object. @param claim - returns the arguments for `own` */
  const either = (
    name: ClassName,
    own: unknown,
    claim: (args: unknown[]) => unknown[] | undefined,
  ): Class => {
    // A bundler may rename the class, and Sequelize reads the ids of a bulk insert only from a `Statement`.
    const { prototype } = Object.defineProperty(own as Class, "name", { value: name });
    function Either(...args: unknown[]): object {
      if (!new.target) throw new TypeError("Class constructors cannot be invoked without 'new'");
      const claimed = claim(args);
      if (claimed !== undefined) return Reflect.construct(own as Class, claimed, new.target);
      real ??= loadReal() as RealModule;
      if (isVerbose) real.verbose();
      return withAdditions(new real[name](...args), new.target.prototype, prototype);
    }
    function hasInstance(this: Class, value: unknown): boolean {
      if (Object.prototype.isPrototypeOf.call(this.prototype, value as object)) return true;
      return this.prototype === prototype && real !== undefined && value instanceof real[name];
    }
    const properties = {
      name: { value: name },
      prototype: { value: prototype },
      [Symbol.hasInstance]: { value: hasInstance },
    };
    return Object.defineProperties(Either, properties) as unknown as Class;
  };
  const ofOwnDatabase = (args: unknown[]): unknown[] | undefined =>
    HANDLE in Object(args[0]) ? args : undefined;
  const Database = either(
    "Database",
    class Database extends ReplicatedDatabase {},
    ([filename, ...args]) => {
      if (typeof filename !== "string") throw new TypeError("String expected");
      const node = findNode(nodeOf, filename);
      return node && [node, nodeOf, filename, args];
    },
  );
  // As in the package, wrappers find these methods with `for … in`.
  for (const name of [...TRACED_METHODS, "backup"])
    Database.prototype[name] = Reflect.get(ReplicatedDatabase.prototype, name);
  const exported: Sqlite3Module = {
    ...CONSTANTS,
    ...versions(),
    Database,
    Statement: either("Statement", Statement, ofOwnDatabase),
    Backup: either("Backup", Backup, ofOwnDatabase),
    cached: cacheOf(Database),
    verbose() {
      if (!isVerbose) for (const name of TRACED_METHODS) addCallerStack(Database.prototype, name);
      isVerbose = true;
      real?.verbose();
      return exported;
    },
  };
  return exported;
}

/** The package reports a failure to open through the callback. */
function findNode(nodeOf: NodeOf, filename: string): Promise<DriverNode> | undefined {
  try {
    const node = nodeOf(filename);
    return node && Promise.resolve(node);
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Gives an object of the real package the methods that the application has added to our class or a subclass. */
function withAdditions(object: object, prototype: object, own: object): object {
  if (prototype !== own) withAdditions(object, Object.getPrototypeOf(prototype), own);
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(prototype)))
    if (prototype !== own || !(name in object)) Object.defineProperty(object, name, descriptor);
  return object;
}

function versions(): Record<string, unknown> {
  const query = scratch().prepare("SELECT sqlite_version(), sqlite_source_id()");
  const [VERSION, SOURCE_ID] = query.raw().get() as [string, string];
  const VERSION_NUMBER = VERSION.split(".").reduce((sum, part) => sum * 1_000 + Number(part), 0);
  return { VERSION, SOURCE_ID, VERSION_NUMBER };
}

/** `sqlite3.cached`, which opens each file once. */
function cacheOf(Class: Class): object {
  const cached = { Database, objects: {} as Record<string, InstanceType<Class>> };
  function Database(filename: string, ...args: unknown[]): object {
    if (filename === "" || filename === ":memory:") return new Class(filename, ...args);
    const file = path.resolve(filename);
    const known = cached.objects[file];
    const callback = args.find((one): one is Callback => typeof one === "function");
    const report = (): void => callback?.call(known, null);
    if (known?.open) nextTick(report);
    else known?.once("open", report);
    cached.objects[file] ??= new Class(file, ...args);
    return cached.objects[file];
  }
  return cached;
}

/** Makes a method add its call, and the caller's stack, to the errors that its callback receives. */
function addCallerStack(prototype: Record<string, Callback>, name: string): void {
  const method = prototype[name] as Callback;
  prototype[name] = function (...args) {
    const callback = args.at(-1);
    if (typeof callback !== "function") return method.apply(this, args);
    const caller = new Error();
    return method.call(this, ...args.slice(0, -1), function (this: unknown, ...results: unknown[]) {
      const [error] = results;
      if (error instanceof Error) {
        const list = args.map((one) => inspect(one, { depth: 0 })).join(", ");
        error.stack += `\n--> in Database#${name}(${list})${caller.stack?.replace(/.*/, "")}`;
      }
      return callback.apply(this, results);
    });
  };
}
