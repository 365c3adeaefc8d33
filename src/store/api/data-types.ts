/** The shape of a data type, and of the state that it reads and writes. */

/** A value as JSON text, with the edit that wrote it. A register that no map can remove needs no dot: its actor is empty. */
export type Dotted = readonly [actor: string, counter: number, timeMs: number, json: string]

export interface DotNode {
  readonly values: readonly Dotted[]
  /** No child is empty. */
  readonly children: ReadonlyMap<string, DotNode>
}

/** One write of an entry. */
export interface Edit {
  readonly actor: string
  readonly counter: number
  readonly wallMs: number
  /** True if the value did not exist. Then defaults are written too. */
  readonly isNew: boolean
  /** For error messages. */
  readonly field?: string
  readonly isInMap: boolean
  /** An upgrade does not keep a map entry from a concurrent removal. */
  readonly isUpgrade?: boolean
}

/** How a value merges. Made by `record`, `map`, `set`, `counter`, `text`, `flag`, `number` and `register`; its members are internal. */
export interface DataType<Value> {
  readonly needsDots: boolean
  read(node: DotNode): Value
  write(node: DotNode, value: Value, edit: Edit): DotNode
}

/** The plain value of a data type: `type Item = ValueOf<typeof item>`. */
export type ValueOf<Type> = Type extends DataType<infer Value> ? Value : never
