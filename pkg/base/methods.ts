type AnyFunction = (...args: never[]) => unknown;

/** The names of an object's public methods. */
export type Method<Api> = {
  [Name in keyof Api]: Api[Name] extends AnyFunction ? Name : never;
}[keyof Api] &
  string;

export type Arguments<Api, Name extends keyof Api> = Api[Name] extends (
  ...args: infer Given
) => unknown
  ? Given
  : never;

export type Result<Api, Name extends keyof Api> = Api[Name] extends (
  ...args: never[]
) => infer Returned
  ? Awaited<Returned>
  : never;
