/**
 * Defines the hooks by which a *feature*, which is one of the options `files`, `notifications` and
 * `history`, plugs into `dynamesh/groups`. This file has only types, so a page loads the code of a
 * feature only if it imports that feature.
 *
 * A *record* is what the browser stores of one group, such as its invite *link*. A group's data
 * lies in a *storage*, a database that is named after the link at which the device first had the
 * group. If Ada has opened both the old and the new link of one group as separate groups, she has a
 * *second storage*, which is later merged into the first.
 */
import type { GroupsOptions } from '../../api/groups.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { GroupList } from './group-list.ts'
import type { GroupRecord, GroupRecords } from './group-records.ts'
import type { FilesOfEdits, PeopleHooks } from './people-hooks.ts'

/**
 * The value that an app passes as `files`, `notifications` or `history`, with the members that its
 * public type hides. `attach` returns the feature's hooks, and the calls that the app gets.
 */
export interface AttachableFeature<Calls> {
  readonly feature: string
  attach(dependencies: FeatureDependencies): FeatureHooks & { readonly calls: Calls }
}

export interface FeatureDependencies {
  readonly options: GroupsOptions
  readonly records: GroupRecords
  readonly list: GroupList
  /**
   * It is `undefined` in an app without the option `people`, which adds persons and roles. `host`
   * reaches the stored data of that option. `missingWithout` tells what a group's members, and the
   * person's linked devices, still need a given relay for.
   */
  readonly people: Pick<PeopleHooks, 'host' | 'missingWithout'> | undefined
  /** Returns the invite with the relays that this app uses. */
  readonly inviteOf: (invite: Invite) => Invite
}

export interface FeatureHooks {
  /**
   * Only `files` has this. A removed person can hand her unsent edits to an owner. The option
   * `people`, which exports those edits, gets their photos through this hook.
   */
  readonly ofEdits?: FilesOfEdits
  /**
   * Merges the feature's own data of a second storage, which is named after the link `old`. The hook
   * is called again after a crash. If it rejects, the group does not open.
   */
  merge?(record: GroupRecord, old: Invite): Promise<void>
  /**
   * Lets the feature note in the record that the group has moved to a new link. `files` notes the
   * earlier links, because it must take over the files that were stored under them. The hook
   * returns the updated record, or the same object if there is nothing new.
   */
  withLeftLinks?(record: GroupRecord): GroupRecord
  /**
   * Is called when this tab has started the group's peer. The feature's work ends when that peer
   * stops. The caller gets the peer only after a returned promise, which must not reject.
   */
  started(record: GroupRecord, peer: Peer): Promise<void> | void
  /** Is called when that peer has followed its group to the link of `record`. */
  relinked(record: GroupRecord, peer: Peer): void
  /**
   * Tells `groups.sync()` whether the feature has work for which the group's peer must run.
   * `droppedRelays` are those that the app no longer names, and that have just answered.
   */
  needsPeer(record: GroupRecord, droppedRelays: readonly string[]): Promise<boolean>
  /**
   * Is called by `groups.sync()` and `forget`, after the peer has sent what it can. It resolves
   * when the feature has sent what it can, or when the signal aborts. If work is left, the result
   * says why.
   */
  flush(peer: Peer, signal: AbortSignal): Promise<string | undefined>
  /**
   * Is called before the mailbox of a replaced link is erased at `relay`. It copies what the feature
   * has there under earlier links to the current one. If it rejects, nothing is erased.
   */
  takeOverFrom?(peer: Peer, relay: string): Promise<void>
  /** Erases what the feature has at `relay` under the replaced link `old`. */
  eraseAt?(old: Invite, relay: string, signal: AbortSignal): Promise<void>
  /**
   * Is called before a peer stops that ran only for one call, such as a removal. It never rejects.
   */
  beforeStop?(peer: Peer): Promise<void>
  /**
   * Deletes what the feature stores for a group. The group's data is deleted by then, and its
   * record is deleted next. `isForced` is the option `force` of `groups.forget`.
   */
  forget(record: GroupRecord, isForced: boolean): Promise<void>
}
