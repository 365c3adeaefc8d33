/** The public types of an app's model, and of the collections that a page gets from it. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type {
  Codec,
  CodecCollection,
  CodecCollectionOptions,
  DataTypeCollection,
  Entry
} from '../../store/api/collections.ts'
import type { DataType } from '../../store/api/data-types.ts'
import type { HistoryOptions } from './history-types.ts'
import type { SpaceBounds } from './quota-types.ts'
import type { Access, Verb } from './access.ts'

type Keys = readonly { readonly id: string; readonly key: Uint8Array | string }[]

/** One collection of a model. It has `of`, or `codec` and `merge`, or `sharedText`. */
export interface CollectionDeclaration<Value = unknown> {
  /** The data type, e.g. `record({ title: text(), done: flag() })`. */
  readonly of?: DataType<Value>
  /**
   * A synchronous Standard Schema (zod, valibot, arktype), which each write must fit. Its message
   * is the reason that the user gets. It only checks: its defaults and transforms, such as
   * `trim()`, change nothing that is stored.
   * @default only the data type is checked
   */
  readonly schema?: StandardSchemaV1
  /**
   * Demands that the whole entry fits `schema` after each write. An entry that is older than the
   * schema, and breaks it, then takes only a delete or an edit that fixes it.
   * @default false: a write may leave a bad part as it is
   */
  readonly strictSchema?: boolean
  /** As for `peer.collection`. @default 1 */
  readonly version?: number
  /**
   * The stored names of fields, at any depth, that you removed from the data type before a server
   * of 0.11.0 first ran the model. The server must accept those fields, because old tabs still
   * write them, and an old entry still has them when it is moved. Fields that you remove later need
   * not be listed, because the server remembers them. It accepts no other field that the data type
   * lacks.
   * @default none
   */
  readonly dropped?: readonly string[]
  /**
   * As for `peer.collection`. It must give the same result each time, so use no random id and no
   * clock. The server runs it too, and compares. If the results differ, an edit of an old entry
   * seems to change further fields, and is refused for a role that may edit only some.
   */
  readonly upgrade?: (value: NoInfer<Value>, version: number) => NoInfer<Value>
  /**
   * In place of `of`, as for `peer.collection`. The server checks the bytes, the schema, and the
   * limits of a role. Such a value has no fields, so a role's `add` and `edit` cannot list any.
   */
  readonly codec?: Codec<Value>
  /** Goes with `codec`. */
  readonly merge?: CodecCollectionOptions<NoInfer<Value>>['merge']
  /**
   * The most bytes that a stored entry may take. A field takes about 50 bytes more than its text.
   * @default 262,144, and 1 MiB for a write of shared text
   */
  readonly bytesMax?: number
  /**
   * The function `encrypted` of `dynamesh`, if the pages encrypt the entries. The server then
   * checks only their bytes, and who adds, edits and deletes. `defineModel` refuses a rule that
   * would need their content. A page opens the collection with its keys, as in `team.codes(keys)`.
   * @default none
   */
  readonly encrypted?: (inner: never, keys: Keys) => object
  /**
   * Keeps who has changed each entry, when, and from what to what. With `space`, a history has a
   * separate quota, as large as its team's or user's. `spaceOf`, `useSpace` and `dynamesh top`
   * leave the history out, so each delete frees space.
   * @default false
   */
  readonly history?: boolean | HistoryOptions
  /**
   * True for the documents of `dynamesh/yjs`. The server checks only their bytes. A document's key
   * is `[team.manuals.list, id]`. One write can hold a whole document, so a `bytesMax` must allow
   * for that.
   * @default false
   */
  readonly sharedText?: true
}

/** What the function `if` of a role is asked. */
export interface Change<Value> {
  /** The user who writes, as your `login` names her. */
  readonly user: string
  /** Her role in the team. A private or public collection has none. */
  readonly role: string | undefined
  /** The id of the entry. */
  readonly id: string
  /** The entry as the server has it, or `undefined` if she adds it. */
  readonly before: Value | undefined
  /** The entry with her change merged in, or `undefined` if she deletes it. */
  readonly after: Value | undefined
}

type Fields<Value> = true | readonly (keyof Value & string)[]

/** What a role may do in a collection beside reading it. What is not named is not allowed. */
export interface RoleLimits<Value> {
  /**
   * Allows new entries. With a list, the role may fill in only these fields and those of `edit`,
   * and all other fields must have their defaults. A role without `add` cannot bring a deleted
   * entry back: its offline edit of that entry is refused.
   */
  readonly add?: Fields<Value> | false | undefined
  /** Allows changes of all fields, or of these. */
  readonly edit?: Fields<Value> | false | undefined
  /** Allows deletes, and `expiresAt`. */
  readonly delete?: boolean | undefined
  /**
   * Is asked for each write that the other three allow. `true` allows it, and a text refuses it
   * with that reason. It must answer at once, from its argument alone. If it throws, the write is
   * refused, and the server's `onError` gets the error.
   *
   * If each of several offline edits is allowed, they all arrive. Say that Ben starts a job
   * offline, and then finishes it. If this function allows going straight from `'open'` to
   * `'done'`, his device sends that as one write. Otherwise it sends the two steps as two writes.
   * It keeps up to 256 such steps for one entry. Edits of one entry that the app makes in one batch
   * are always one write.
   */
  readonly if?: (change: Change<Value>) => boolean | string
}

/** The argument of `defineModel`. */
export interface ModelDeclaration<
  Values,
  Kinds,
  Role extends string,
  Private extends string,
  Public extends string
> {
  /** The collections by name. One that is neither private nor public belongs to the teams. */
  readonly collections: {
    readonly [Name in keyof Values]: CollectionDeclaration<Values[Name]>
  } & { readonly [Name in keyof Kinds]: KindOf<Kinds[Name]> }
  /**
   * The roles in a team, by name. A founder gets the first role that manages the members.
   * @default none, and nobody can found a team
   */
  readonly roles?: Readonly<
    Record<Role, NoInfer<Rights<Values> & { readonly members?: 'manage' | 'read' }>>
  >
  /** Collections in which each user has a scope of her own. @default none */
  readonly private?: Named<Private, Values>
  /** Collections that are open to all who are logged in. @default none */
  readonly public?: Named<Public, Values>
  /**
   * Entries that users may put into each list. Past it, a write fails with `ERR_LIST_FULL`.
   * @default only the servers' `keysMax`
   */
  readonly itemsMax?: number
  /** Quotas on the bytes of each team and user, and on founding. @default nothing is counted */
  readonly space?: SpaceBounds | undefined
  /**
   * For several servers: raise it with each change of the model. During a deploy, a server may
   * still run an older model than the app server. By this number it notices that, and lets a write
   * that its old model forbids wait on the device, instead of refusing it.
   * @default 1
   */
  readonly revision?: number
}

/** Records which options a declaration has, since its `Value` alone does not tell its kind. */
type KindOf<Kind> = { readonly [Option in keyof Kind]: unknown }

type Rights<Values> = { readonly [Name in keyof Values]?: Access | RoleLimits<Values[Name]> }

type Named<Name extends string, Values> = {
  readonly [Each in Name]: NoInfer<
    Each extends keyof Values ? Access | RoleLimits<Values[Each]> : never
  >
}

/** The result of `defineModel`. It goes wherever the result of `defineTeams` goes. */
export interface Model<
  Collections = unknown,
  Role extends string = string,
  Private extends string = string,
  Public extends string = string
> {
  /** As they were declared. */
  readonly collections: Readonly<Record<keyof Collections, CollectionDeclaration>>
  /** As they were declared. */
  readonly roles: Readonly<Record<Role, Declared<Exclude<keyof Collections, Private | Public>>>>
  /** As they were declared. */
  readonly private: Readonly<Record<Private, 'read' | 'write' | object>>
  /** As they were declared. */
  readonly public: Declared<Public>
  /** Only for the compiler. */
  readonly types?: Collections
}

type Declared<Name extends PropertyKey> = Readonly<Record<Name, Access | object>>

/** What a collection of a model has beside the calls of any collection. */
export interface Asking<Value> {
  /**
   * Says whether the page's user may do `verb`, which is `'read'`, `'add'`, `'edit'` or `'delete'`,
   * with this entry and this field. Without an entry, `'edit'` and `'delete'` are true only if she
   * may do that to every entry. Without a field, it is enough that she may write at least one
   * field. In a back end, it is always true.
   *
   * @example const mayRename = jobs.can('edit', { id: '7', value: { title: 'Boiler', status: 'open' } }, 'title')
   */
  can(this: void, verb: Verb, entry?: Entry<Value>, field?: keyof Value & string): boolean
}

/** The documents of one scope, for `dynamesh/yjs`. A document's key is `[list, id]`. */
export interface SharedTexts extends Asking<unknown> {
  /** The name of the list. */
  readonly list: string
}

type Readable<Value, Kind> = ('codec' extends keyof Kind
  ? CodecCollection<Value>
  : DataTypeCollection<Value>) &
  Asking<Value>

/** The collections of a model. An encrypted one is a function of the keys that `encrypted` takes. */
export type CollectionsOf<Values, Kinds> = {
  readonly [Name in keyof Values & keyof Kinds]: 'sharedText' extends keyof Kinds[Name]
    ? SharedTexts
    : 'encrypted' extends keyof Kinds[Name]
      ? (keys: Keys) => Readable<Values[Name], Kinds[Name]>
      : Readable<Values[Name], Kinds[Name]>
}

/** The collections of one team, such as `team.jobs`. The rules of `defineTeams` give none. */
export type TeamCollections<Rules> = {
  // This is an object type that is indexed at once, in place of a plain conditional type. In a
  // function that is generic in `Rules extends TeamRules`, the compiler would leave a conditional
  // type unresolved, and no `Team<Rules>` would fit it. It does resolve an index, by using the
  // constraint `TeamRules`.
  model: [Rules] extends [Model<infer All, infer _Role, infer Private, infer Public>]
    ? Omit<All, Private | Public>
    : unknown
  none: unknown
}[Rules extends { readonly collections: object } ? 'model' : 'none']

/** A user's private collections. */
export type PrivateCollections<Rules> =
  Rules extends Model<infer All, infer _Role, infer Private, infer _Public>
    ? Pick<All, Private & keyof All>
    : undefined

/** The public collections. */
export type PublicCollections<Rules> =
  Rules extends Model<infer All, infer _Role, infer _Private, infer Public>
    ? Pick<All, Public & keyof All>
    : undefined

/** What `collectionsOf` returns. Each call with the same argument returns the same object. */
export interface ModelCollections<Rules> {
  /**
   * Returns the collections of a team.
   *
   * @example const { entries } = await collectionsOf(peer, model).team('office').jobs.entries()
   */
  team(this: void, id: string): TeamCollections<Rules>
  /**
   * Returns the private collections of a user.
   *
   * @example await collectionsOf(peer, model).user('ada').settings.put('theme', 'dark')
   */
  user(this: void, user: string): PrivateCollections<Rules>
  /** The public collections. */
  readonly everyone: PublicCollections<Rules>
  /** Each collection as a whole, not narrowed to one team or user, as `derive` takes it. */
  readonly all: Rules extends { readonly types?: infer All } ? All : never
}
