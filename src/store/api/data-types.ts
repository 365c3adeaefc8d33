/**
 * The interface of a data type (a CRDT), and the state that it reads and writes. The types
 * themselves, and the merge, are in `../crdt/`.
 *
 * An entry's state is a tree of `DotNode`s. A data type reads the app's plain value from that tree,
 * and writes an edit into it. A *dot* is the id of one edit: the *actor* (the page or process) that
 * made it, and that actor's counter. In this file a *record* is the data type `record`, an object
 * with fixed fields, and not a replica's copy of a key.
 *
 * A *register* is a field that holds one value, and shows the latest of concurrent ones. Its values
 * usually have a *stamp*, a small version vector that says which earlier values they have replaced
 * (`../crdt/stamps.ts`). By that a merge tells a conflict from an overwrite. Among *unstamped*
 * values the latest simply wins.
 *
 * An *upgrade* is a schema migration of one entry: the app's function `upgrade` converts a value of
 * an older version, and the result is written as an edit that no user has made.
 */

/**
 * A value as JSON text, with the dot of the edit that wrote it.
 *
 * A register uses the tuple in its own way. If its value has a stamp, the first element holds that
 * stamp as text, instead of an actor. And only in a register is `timeMs` the time of the edit.
 * Other nodes use that number for their own purposes, and mostly leave it 0.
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

/** A stored value that a type does not show, because it is of another type or breaks a schema. */
export interface HiddenValue {
  path: readonly string[]
  /** It is left out for a set, a map or a record. */
  readonly stored?: unknown
}

/** One write of an entry. */
export interface Edit {
  /**
   * A put writes the whole value, also the parts that are unchanged. An update writes only what it
   * changes.
   *
   * If Ada edits the value under a key of a map while Ben removes that key, her put or update keeps
   * the key in the map. An upgrade of that value does not, so Ben's removal wins.
   */
  readonly kind: 'put' | 'update' | 'upgrade'
  readonly actor: string
  readonly counter: number
  readonly wallMs: number
  /** The peer whose caller makes the edit. An upgrade has none. */
  readonly peerId?: string | undefined
  /** True if the value did not exist. Then defaults are written too. */
  readonly isNew: boolean
  /** Says of a register's values whether they stay beside the new one, as conflicts. */
  readonly keepsReplaced?: ((values: readonly Dotted[]) => boolean) | undefined
  /** For error messages. */
  readonly field?: string
  /**
   * Gives a register's new value its stamp. It is not set for an upgrade or inside `lastWriteWins`,
   * whose values are unstamped.
   */
  readonly stamp?: ((value: NewValue) => Dotted) | undefined
  /**
   * The actor under which a register stores an unstamped value. Time alone decides between such
   * values, so they need no dot of their own, and this is `''`, or for an upgrade its name. Inside
   * a map it is `undefined`, and such a value gets the `actor` and `counter` of this edit.
   */
  readonly registerActor: string | undefined
  /**
   * Its keys are the actors under which upgrades have written. They tell an upgrade's values from a
   * user's edits.
   */
  readonly upgraders: ReadonlyMap<string, unknown>
}

/**
 * How a value merges. Made by `record`, `map`, `set`, `counter`, `text`, `flag`, `number` and
 * `register`; its members are internal.
 */
export interface DataType<Value> {
  /**
   * True if each edit needs a dot of its own, as in a counter, a set or a map. It is false for a
   * plain register, and for a record of such registers.
   */
  readonly needsDots: boolean
  /** The name under which a record stores a field of this type, if `storedAs` has given one. */
  readonly storedName?: string
  /** The type of a record's field, or of a map's values. */
  typeOf?(name: string): DataType<unknown> | undefined
  /** Like `typeOf`, but takes the name of a child node in the stored tree. */
  typeAt?(name: string): DataType<unknown> | undefined
  /** Only for a record: the app's name of the field that a stored node holds. */
  fieldAt?(name: string): string | undefined
  /** Only for a register: true for a value of its type. */
  accepts?(value: unknown): boolean
  /**
   * True for a type of `lastWriteWins`, whose registers never report concurrent values as
   * conflicts.
   */
  readonly keepsNoConflicts?: true
  /**
   * Only for a record or a map: a text that describes its fields. Two types with the same fields
   * have the same text.
   */
  readonly shape?: string
  /**
   * Only for a register with a schema: true if its stored value does not fit that schema, so that a
   * read returns the register's default instead.
   */
  hides?(node: DotNode): boolean
  /** What a record's field shows while it is not set. */
  fallbackOf?(name: string): unknown
  /**
   * Only for a type that stores a child node of its own beside those of the type that it wraps, as
   * `multiValue` and `authored` do. Tells whether the child of this name has well-typed values, or
   * returns `undefined` if this type does not use such a child.
   */
  leafFits?(node: DotNode, name: string): boolean | undefined
  /** Only for a type of `authored`. */
  lastChange?(node: DotNode): Authorship | undefined
  /** Adds each stored value that the result does not show to `hidden`. */
  read(node: DotNode, hidden?: HiddenValue[]): Value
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
