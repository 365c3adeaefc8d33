/**
 * The interface of a data type (a CRDT), and the state that it reads and writes. An entry's state
 * is a tree of `DotNode`s. A *dot* is the id of one edit: the *actor* who made it, and that actor's
 * counter. A *register* is a field that holds one value, and shows the latest of concurrent ones.
 */

/**
 * A value as JSON text, with the edit that wrote it. In a register, the actor is a stamp
 * (`crdt/stamps.ts`). Only a register has a time. Other nodes use that number for their own
 * purposes, and mostly leave it 0.
 */
export type Dotted = readonly [actor: string, counter: number, timeMs: number, json: string]

export interface DotNode {
  readonly values: readonly Dotted[]
  /** No child is empty. */
  readonly children: ReadonlyMap<string, DotNode>
}

/** A value that an edit writes into a register, in place of the `replaced` ones. */
export interface NewValue {
  readonly json: string
  readonly timeMs: number
  readonly replaced: readonly Dotted[]
}

/** One write of an entry. */
export interface Edit {
  /**
   * A put states the whole value, and an update only what it changes. An upgrade keeps no map entry
   * from a concurrent removal.
   */
  readonly kind: 'put' | 'update' | 'upgrade'
  readonly actor: string
  readonly counter: number
  readonly wallMs: number
  /** The peer whose caller makes the edit. An upgrade has none. */
  readonly peerId?: string | undefined
  /** True if the value did not exist. Then defaults are written too. */
  readonly isNew: boolean
  /** For error messages. */
  readonly field?: string
  /** Stamps a register's value. An upgrade and `lastWriteWins` write unstamped values. */
  readonly stamp?: ((value: NewValue) => Dotted) | undefined
  /**
   * The actor of an unstamped value. It is `undefined` inside a map, where the value has the edit's
   * dot.
   */
  readonly registerActor: string | undefined
  /** The actors that stand for upgrades. */
  readonly upgraders: ReadonlyMap<string, unknown>
}

/**
 * How a value merges. Made by `record`, `map`, `set`, `counter`, `text`, `flag`, `number` and
 * `register`; its members are internal.
 */
export interface DataType<Value> {
  readonly needsDots: boolean
  /** The name under which a record stores a field of this type, if `storedAs` has given one. */
  readonly storedName?: string
  /** The type of a record's field, or of a map's values. */
  typeOf?(name: string): DataType<unknown> | undefined
  /** The same for a stored node, by its name. */
  typeAt?(name: string): DataType<unknown> | undefined
  /** Only for a record: the app's name of the field that a stored node holds. */
  fieldAt?(name: string): string | undefined
  /** Only for a register: true for a value of its type. */
  accepts?(value: unknown): boolean
  /** True if no register in this type has `conflicts`. */
  readonly keepsNoConflicts?: true
  /** Only for a record or a map. It is equal for those that have the same fields. */
  readonly shape?: string
  /** True if a register has a value that does not fit, and shows its fallback. */
  hides?(node: DotNode): boolean
  /** What a record's field shows while it is not set. */
  fallbackOf?(name: string): unknown
  /**
   * For a type that combines kinds of nodes: whether its child of this name is well-typed, or
   * `undefined` if it has no such child.
   */
  leafFits?(node: DotNode, name: string): boolean | undefined
  /** Only for a type of `authored`. */
  lastChange?(node: DotNode): Authorship | undefined
  read(node: DotNode): Value
  write(node: DotNode, value: Value, edit: Edit): DotNode
}

/** Who has made a change, and when. The writer states both, and nothing proves them. */
export interface Authorship {
  /** The writer's `peerId`. */
  readonly writer: string
  /** In milliseconds since 1970, by the writer's clock. For display only. */
  readonly wallTimeMs: number
}

/** A value that an upgrade or a plain register has written has no writer. */
export interface ConcurrentValue<Value> extends Partial<Authorship> {
  readonly value: Value
}

/** The value of a `multiValue` field. */
export interface MultiValue<Value> {
  /** Of concurrent values, the latest. */
  readonly value: Value
  /** Only there while concurrent values differ: each of them once, with `value` first. */
  readonly conflicts?: readonly ConcurrentValue<Value>[]
}

/** The plain value of a data type: `type Item = ValueOf<typeof item>`. */
export type ValueOf<Type> = Type extends DataType<infer Value> ? Value : never
