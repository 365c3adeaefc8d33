/**
 * The public types of `dynamesh/derive`, which maintains materialized views: lists whose entries
 * are computed from other lists. An entry that is read is a *source*, and an entry that is computed
 * from it is a *row*. A *scope* is a list that `collection.in(name)` gives, and the options call it
 * a group.
 *
 * There are two ways in. `derive` takes `DeriveOptions`. An app's server takes the option
 * `derived`, with a `DerivedList` for each collection that it fills.
 */
import type { Collection } from '../../store/api/collections.ts'

/** Names of scopes, or a collection whose ids are their names. */
export type ScopeNames<Value = unknown> = readonly string[] | Pick<Collection<Value>, 'changes'>

/** An entry of a derived list. */
export interface DerivedRow<Value> {
  /** The scope of `into` that gets it. Leave it out if there are no `intoGroups`. */
  readonly group?: string | undefined
  readonly value: Value
}

/** The calls that `derive` needs of the collections `from` and `into`. */
export interface Lists<Value> extends Pick<
  Collection<Value>,
  'list' | 'changes' | 'get' | 'update'
> {
  in(group: string): Lists<Value>
}

/** Options of `derive`. */
export interface DeriveOptions<Source, Value, Group = undefined> {
  /** The collection of the sources. */
  readonly from: Lists<Source>
  /** The scopes of `from` that are read. @default the collection's own list */
  readonly fromGroups?: ScopeNames<Group> | undefined
  /**
   * The collection of the derived lists. Any entry in them that `rows` does not give is deleted.
   */
  readonly into: Lists<Value>
  /**
   * The scopes of `into` that are written. A row for any other scope is left out.
   * @default the collection's own list
   */
  readonly intoGroups?: ScopeNames | undefined
  /**
   * Gives the rows of one source, at most one for each scope of `into`. It must depend on its
   * arguments alone. If `fromGroups` is a collection, such as one of all teams, `group` is that
   * collection's entry for the source's scope, such as the source's team.
   *
   * A row has the id of its source. With `fromGroups` it has the id `GROUP:ID`, where `GROUP` is
   * the name of the source's scope, escaped by `encodeURIComponent`.
   */
  readonly rows: (
    source: Source,
    group: Group,
    names: { readonly id: string; readonly group: string | undefined }
  ) => readonly DerivedRow<NoInfer<Value>>[]
  /**
   * The version of `rows`. Change it whenever `rows`, or anything that it uses, may give other
   * rows. A start with the same version as the last one trusts the stored rows, and reads only the
   * sources that have changed. Your app's commit hash is a safe choice.
   * @default none, so each start checks all rows in the background
   */
  readonly version?: string | number | undefined
  /**
   * Gets what `rows` throws, and each entry or write that fails. A source that fails has no rows.
   * The error for a row that cannot be written names its source in `details.source`.
   * @default it is written to the console
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/**
 * Says how one collection is derived. In the option `derived`, its key is the name of the
 * collection that gets the rows.
 */
export interface DerivedList<From extends string = string, Source = unknown, Value = unknown> {
  /** The collection of the sources. It must be a team collection or a public one. */
  readonly from: From
  /**
   * Gives the rows of one source. Its second argument is the source's `{ id, team, members }`,
   * where each member is a `{ user, role }`. To fill a private collection, return `{ user, value }`
   * for each user who is to get a row. She keeps that row only while she is a member of the
   * source's team. To fill a team or public collection, return `[{ value }]` or `[]`. A row from a
   * team has the id `TEAM:ID`, with the team escaped by `encodeURIComponent`.
   *
   * It must depend on its arguments alone. If it throws, the source has no rows, and `onError` is
   * told. If a row cannot be written, as when it does not fit its schema, the old row is deleted.
   * `onError` then gets an error whose `details.source` names the source, and `settled` does not
   * wait for that row.
   */
  readonly rows: (
    source: Source,
    about: {
      readonly id: string
      readonly team: string | undefined
      readonly members: readonly { readonly user: string; readonly role: string }[]
      /** `['2027-03']` for a source in `visits.in('2027-03')`, and otherwise empty. */
      readonly subgroups?: readonly string[]
    }
  ) => readonly { readonly user?: string | undefined; readonly value: Value }[]
  /**
   * False leaves out the entries in subscopes of `from`, such as `visits.in('2027-03')`. Their rows
   * have the ids `TEAM/SUBGROUP:ID`, or `@subgroup/SUBGROUP:ID` for a public source. The server polls
   * for new subscopes, so their first rows come some seconds late, and on a busy server up to a
   * minute. With an explicit true, the rows of a public source have the ids `:ID` and `/SUBGROUP:ID`.
   * @default they get rows
   */
  readonly subgroups?: boolean | undefined
  /**
   * The version of `rows`. Change it whenever `rows`, or anything that it uses, may give other
   * rows. A start with the same version as the last one trusts the stored rows, and reads only the
   * sources that have changed. Your app's commit hash is a safe choice. If you forget to change it,
   * old rows can stay until the server next checks all rows, which it does once a week.
   *
   * During a deploy, two versions of `rows` overwrite each other's rows until the old back end
   * stops. If users must never see that, let the new version write to a new collection.
   * @default none, so each start checks all rows in the background
   */
  readonly version?: string | number | undefined
}

/** A running derivation. It ends with its peer. */
export interface Derivation {
  /**
   * Resolves when this peer has caught up with the lists that it follows, and the derived lists
   * agree with the sources as it has them. It does not wait for a row that cannot be written.
   * Rejects with `ERR_CLOSED` if the derivation ends first.
   *
   * @example await derivation.settled()
   */
  settled(): Promise<void>
  /**
   * Returns how many lists the derivation follows, how many of them are not current or are being
   * scanned, and how many changes wait. It also has the numbers of writes and errors since the
   * start.
   *
   * Three more numbers count what it has met since the start: the sources, the rows, and the rows
   * that were left out. Each of those counts keeps track of at most 10,000 keys.
   *
   * @example console.log(derivation.metrics()['derive.differing'])
   */
  metrics(): Readonly<Record<string, number>>
  /**
   * Resolves when the writes under way have ended. The derived lists stay as they are.
   *
   * @example await derivation.stop()
   */
  stop(): Promise<void>
}
