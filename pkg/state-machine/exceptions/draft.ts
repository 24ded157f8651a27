import { deserialize, serialize } from "node:v8";
import { classOf, isObject, kindOf } from "../capture/containers.ts";

type Collection = Map<unknown, unknown> | Set<unknown>;

const KEYED_METHODS: readonly PropertyKey[] = ["get", "has", "set", "add", "delete"];
/** In copied values. */
const OBJECT_COST = 4;

/** A copy of a state that is made only as far as it is used. No change reaches the original. */
export class Draft {
  /** The values that may still be copied. If it is negative, the copy has failed. */
  budget: number;
  readonly #copies = new Map<object, object>();

  constructor(budget: number) {
    this.budget = budget;
  }

  of<T>(value: T): T {
    // A closure could change the original.
    this.#spend(typeof value === "function" ? Infinity : 1);
    if (!isObject(value)) return value;
    const copy = this.#copies.get(value) ?? this.#copy(value);
    this.#copies.set(value, copy);
    return copy as T;
  }

  #spend(cost: number): void {
    this.budget -= cost;
    if (this.budget < 0) throw new RangeError("the state cannot be drafted");
  }

  #copy(source: object): object {
    const kind = kindOf(source);
    this.#spend(OBJECT_COST);
    if (kind === "record" || kind === "array") return this.#record(source);
    if (kind === "leaf") {
      const bytes = serialize(source);
      this.#spend(OBJECT_COST + bytes.length / 1_000);
      return deserialize(bytes);
    }
    if (classOf(source).toLowerCase() !== kind) this.#spend(Infinity);
    return this.#collection(source as Collection, kind === "map" ? new Map() : new Set());
  }

  #record(source: object): object {
    const isArray = Array.isArray(source);
    const copy = Object.setPrototypeOf(
      isArray ? new Array(source.length) : {},
      Object.getPrototypeOf(source),
    );
    const loaded = new Set<string | symbol>(isArray ? ["length"] : []);
    const deleted = new Set<string | symbol>();
    let shortest = Infinity;
    if (isArray) this.#spend(source.length / 1_000);
    const load = (key: string | symbol): object => {
      if (isArray) shortest = Math.min(shortest, copy.length);
      if (loaded.has(key) || (isArray && typeof key === "string" && Number(key) >= shortest))
        return copy;
      loaded.add(key);
      const own = Reflect.getOwnPropertyDescriptor(source, key);
      if (own)
        Reflect.defineProperty(copy, key, {
          ...own,
          value: this.of(own.get ?? own.set ?? own.value),
        });
      return copy;
    };
    const ownKeys = (): (string | symbol)[] => {
      const kept = Reflect.ownKeys(source).filter(
        (key) => Object.hasOwn(load(key), key) && !deleted.has(key),
      );
      // An object lists integer keys first, and the others in the order of their insertion.
      return Reflect.ownKeys(
        Object.fromEntries([...kept, ...Reflect.ownKeys(copy)].map((key) => [key, 0])),
      );
    };
    return new Proxy(copy, {
      get: (_, key, receiver) => Reflect.get(load(key), key, receiver),
      set: (_, key, value, receiver) => Reflect.set(load(key), key, value, receiver),
      has: (_, key) => Reflect.has(load(key), key),
      defineProperty: (_, key, descriptor) => Reflect.defineProperty(load(key), key, descriptor),
      getOwnPropertyDescriptor: (_, key) => Reflect.getOwnPropertyDescriptor(load(key), key),
      deleteProperty: (_, key) => {
        deleted.add(key);
        return Reflect.deleteProperty(load(key), key);
      },
      preventExtensions: () => {
        ownKeys();
        return Reflect.preventExtensions(copy);
      },
      ownKeys,
    });
  }

  /** Access by a primitive key copies one member. Any other copies all, and repeats the changes. */
  #collection(source: Collection, copy: Collection): object {
    const loaded = new Set<unknown>();
    let changes: (() => unknown)[] | undefined = [];
    const put = (key: unknown): void => {
      if (copy instanceof Set) copy.add(this.of(key));
      else copy.set(this.of(key), this.of((source as typeof copy).get(key)));
    };
    const call = (name: PropertyKey, args: unknown[]): unknown => {
      const [key] = args;
      const run = (): unknown => Reflect.apply(Reflect.get(copy, name), copy, args);
      if (changes && KEYED_METHODS.includes(name) && !isObject(key)) {
        if (source.has(key) && !loaded.has(key)) {
          loaded.add(key);
          put(key);
        }
        changes.push(run);
      } else if (changes) {
        copy.clear();
        for (const one of source.keys()) put(one);
        for (const change of changes) change();
        changes = undefined;
      }
      const result = run();
      return result === copy ? proxy : result;
    };
    const proxy: object = new Proxy(copy, {
      get: (_, name) => {
        // Code that tests for the built-in class, as a deep comparison does, would not accept a proxy.
        if (name === Symbol.toStringTag) this.#spend(Infinity);
        if (name === "size") return copy.size + (changes ? source.size - loaded.size : 0);
        const member = Reflect.get(copy, name);
        const isMethod = typeof member === "function" && name !== "constructor";
        return isMethod ? (...args: unknown[]) => call(name, args) : member;
      },
    });
    return proxy;
  }
}
