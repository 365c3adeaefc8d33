/**
 * The normalised form of an app's *model* (its collections, roles and rules), after `defineModel`
 * has validated it. A role's *limits* narrow what it may write, such as to some fields. See
 * `README.md`.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { CollectionOptions } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Verb } from './access.ts'
import type { Change, CollectionDeclaration } from './types.ts'

export interface CheckedCollection {
  readonly name: string
  /** Whose entries the collection holds: each team's, each user's, or everybody's. */
  readonly audience: 'team' | 'private' | 'public'
  /** The options of `peer.collection`, without the schema. Shared text has none. */
  readonly options: CollectionOptions<unknown> | undefined
  readonly schema: StandardSchemaV1 | undefined
  readonly strictSchema: boolean
  readonly encrypted: CollectionDeclaration['encrypted']
  readonly bytesMax: number
  /** The fields that earlier versions of the type had, and that it no longer has. */
  readonly dropped: ReadonlySet<string>
  /**
   * How long the history is kept, and the roles that may read it. Without `roles`, all who may read
   * the collection may read its history.
   */
  readonly history:
    | { readonly keepMs: number; readonly roles: readonly string[] | undefined }
    | undefined
  /** The limits by role. Those of a private or public collection are under `undefined`. */
  readonly limits: ReadonlyMap<string | undefined, Limits>
}

/**
 * A field that the present model or an earlier one has declared. Servers remember these, because
 * old tabs still write the fields that a deploy has dropped.
 */
export interface EarlierField {
  readonly collection: string
  /** The stored names from the entry down to the field. The empty text stands for any map key. */
  readonly path: readonly string[]
  /**
   * `noAdd` has the roles that were not allowed to set the field in a new entry, and `noEdit` those
   * that were not allowed to edit it. A private or public collection has no roles, so the empty
   * text stands for its users.
   */
  readonly noAdd?: readonly string[]
  readonly noEdit?: readonly string[]
  /**
   * The field's default, which a new entry has if nobody sets the field. It is given as the leaves
   * of its stored tree (`blankLeavesOf`), the form in which a server examines a write.
   */
  readonly blank?: readonly string[]
}

/** `true` stands for all fields. */
export type FieldSet = true | ReadonlySet<string>

export interface Limits {
  /**
   * The fields that a new entry may set, or `undefined` if the role may add none. They include
   * those of `edit`, because an add and an edit that are made offline arrive as one write.
   */
  readonly add: FieldSet | undefined
  readonly edit: FieldSet | undefined
  readonly delete: boolean
  readonly if: ((change: Change<unknown>) => unknown) | undefined
}

/** The arguments of `can`. An entry that is given by its id alone has no value. */
export interface Question {
  readonly verb: Verb
  readonly entry: { readonly id: string; readonly value?: unknown } | undefined
  readonly field: string | undefined
}

/** What a page knows of its user. */
export interface PageUser {
  readonly user: string
  roleIn(team: string): string | undefined
  /** `team` is `undefined` for a private or public collection. */
  can(team: string | undefined, collection: string, question: Question): boolean
}

/**
 * The collections of a model on one peer. `team`, `user`, `everyone` and `all` each give an object
 * that has a getter for each of its collections.
 */
export interface OpenModel {
  readonly peer: Peer
  /** The page's user. A back end has none, and so no limits. */
  page: PageUser | undefined
  team(this: void, id: string): object
  user(this: void, user: string): object
  readonly everyone: object
  readonly all: object
}

/**
 * A validated model. Its functions are methods of this object, and are not imported by their
 * callers. So the bundle of an app without a model has none of their code.
 */
export interface CheckedModel {
  readonly collections: ReadonlyMap<string, CheckedCollection>
  readonly revision: number
  open(peer: Peer): OpenModel
  /**
   * The options of the collections that can be opened without encryption keys. They are for a
   * writer to whom no role's limits apply, such as the command line.
   */
  plainOptions(): ReadonlyMap<string, CollectionOptions<unknown>>
  /**
   * Whether the limits of a role allow this. Whether the role may read or write the collection at
   * all is checked by `allows` in `rules.ts`.
   */
  allows(collection: string, user: string, role: string | undefined, question: Question): boolean
}
