/**
 * The request and response types between the command `dynamesh browse` and the *console*, which is
 * the web page that it serves to an operator. Each request is a `POST` of JSON to `/browse/NAME`.
 * The page imports these types, so this file imports nothing.
 */

/**
 * The data type of an entry, as far as a form needs it. A `record` here is an object with fixed
 * fields. `blank` is the value of a new entry.
 */
export type Shape = { readonly blank: unknown } & (
  | { readonly kind: 'text' | 'number' | 'flag' | 'counter' | 'set' | 'json' }
  | { readonly kind: 'record'; readonly fields: readonly (readonly [string, Shape])[] }
  | { readonly kind: 'map'; readonly of: Shape }
)

export interface Team {
  readonly id: string
  readonly name: string
  /** Only among the teams of one user. */
  readonly role?: string
}

export interface Member {
  readonly user: string
  readonly role: string
}

export interface Overview {
  readonly cluster: string
  readonly mayEdit: boolean
  readonly hasModel: boolean
  /** The app's lists, with those of the model that have no entry yet. */
  readonly lists: readonly string[]
  /** The lists that dynamesh keeps for itself. */
  readonly internalLists: readonly string[]
  readonly teams: readonly Team[]
  /** Why some lists may be missing. */
  readonly gap: string | undefined
}

/** A value in a table. A long text is cut. */
export interface Cell {
  readonly kind: 'text' | 'number' | 'flag' | 'json' | 'none'
  readonly text: string
}

/** An item of a list, or a plain key, which has no `list`. */
export interface Named {
  /** The key's bytes in base64url, since a key need not be text. */
  readonly key: string
  readonly list: string | undefined
  readonly id: string
}

export interface Row extends Named {
  readonly cells: readonly Cell[]
  /** A note for the operator, such as that the entry has conflicts, or breaks its schema. */
  readonly remark: string | undefined
}

export interface Table {
  readonly columns: readonly string[]
  readonly rows: readonly Row[]
  /** The `cursor` of the next page. */
  readonly next: string | undefined
  /** The type of the entries. Only a list of the model has one. */
  readonly shape: Shape | undefined
  /** False if some owners did not answer. */
  readonly isCurrent: boolean
}

/** One entry in detail, as the operator sees it when she opens a row. */
export interface Opened extends Named {
  /**
   * The value for a form. It is there only if the model can read all of the entry, and JSON can
   * hold it.
   */
  readonly typed: { readonly shape: Shape; readonly value: unknown } | undefined
  /** The values as text. */
  readonly texts: readonly string[]
  readonly remark: string | undefined
  /** The values that have lost to a concurrent edit of their field. `text` is JSON. */
  readonly conflicts: readonly {
    readonly field: string
    readonly text: string
    readonly writer: string | undefined
    readonly atMs: number
  }[]
  /** True if the app's model declares the entry's collection. */
  readonly isInModel: boolean
  /** The vector clock of this read, in base64url. The request `delete` sends it back. */
  readonly context: string
  /** The time, size and expiry of each of the entry's concurrent values. */
  readonly writes: readonly {
    readonly atMs: number
    readonly bytes: number
    readonly expiresAtMs: number | undefined
  }[]
}

/** The result of a search for an id. */
export interface Found {
  readonly rows: readonly Row[]
  /** The user who has this email address or id, if the accounts are in the store. */
  readonly account: Readonly<Record<'id' | 'name' | 'email', string>> | undefined
  /** The teams of the user who has this name or email address. */
  readonly teams: readonly Team[]
  /** Why some rows may be missing. */
  readonly gap: string | undefined
}

/** An action or job of the app that keeps failing. The operator can `retry` or `abandon` it. */
export interface Stuck {
  readonly id: string
  readonly kind?: string
  readonly name: string
  readonly user: string
  /** The action's function that fails: `decide` or `apply`. */
  readonly stage: string
  readonly attempts: number
  readonly error: string
  readonly failedAt: number
}

export interface Written {
  /** Something that the operator should know of the write. */
  readonly remark: string | undefined
}

export interface TableQuestion {
  /** The list to show. Without one, the table has the plain keys. */
  readonly list?: string | undefined
  readonly prefix?: string | undefined
  readonly cursor?: string | undefined
  readonly isReversed?: boolean | undefined
  readonly showsInternal?: boolean | undefined
}

type Nothing = Readonly<Record<string, never>>

/** The requests that only read, by name. Each has the types of its body and of its answer. */
export interface Readings {
  overview: [Nothing, Overview]
  table: [TableQuestion, Table]
  entry: [{ readonly key: string }, Opened]
  find: [{ readonly id: string; readonly showsInternal: boolean }, Found]
  team: [{ readonly id: string }, { readonly members: readonly Member[] }]
  /** `isPaused` says that an operator or a restore has paused the app's back ends. */
  actions: [Nothing, { readonly stuck: readonly Stuck[]; readonly isPaused: boolean }]
}

/** The requests that write. They need `--edit`. */
export interface Changes {
  add: [{ readonly list: string; readonly id: string; readonly value: unknown }, Written]
  /** `before` is the value that the form was opened with. */
  edit: [{ readonly key: string; readonly before: unknown; readonly after: unknown }, Written]
  delete: [{ readonly key: string; readonly context: string }, Written]
  retry: [Pick<Stuck, 'id' | 'user'>, Written]
  abandon: [Pick<Stuck, 'id' | 'user'>, Written]
}

export interface Questions extends Readings, Changes {}

/** The body of an answer that is no success. */
export interface Refused {
  readonly code: string
  readonly message: string
  /** True if a write may have been made all the same. */
  readonly mayBeWritten?: boolean
}
