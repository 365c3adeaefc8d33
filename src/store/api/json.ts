/** Types that let the compiler refuse what JSON would change. */

/** Any JSON value. */
export type Json =
  | string
  | number
  | boolean
  | null
  | readonly Json[]
  | { readonly [name: string]: Json | undefined }

/**
 * `Value` with `never` for every part that JSON cannot hold. A Date or a Map fails by its methods.
 */
type JsonPart<Value> = Value extends Json | undefined
  ? Value
  : Value extends bigint | symbol | ((...parts: never) => unknown)
    ? never
    : Value extends readonly (infer Element)[]
      ? readonly JsonPart<Element>[]
      : Value extends object
        ? { [Name in keyof Value]: JsonPart<Value[Name]> }
        : Value

/** Rest parameters: none for a JSON type, otherwise one that no caller can give. */
export type OnlyJson<Value> = [Value] extends [JsonPart<Value>] ? [] : [thisTypeIsNotJson: never]
