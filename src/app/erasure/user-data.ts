/**
 * Finds and erases one user's data, for the right to erasure: her actions, memberships, private
 * collections and files. Her *own* entries, those that she has authored in shared collections, are
 * erased only on request. Each step is idempotent, so a crashed erasure can be run again.
 */
import { isAddressList } from '../../dynamo/core/forwarding-address.ts'
import { isLogName } from '../../dynamo/core/document-log.ts'
import { entryOfWrite } from '../../dynamo/core/log-keys.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import type { Peer } from '../../store/api/peer.ts'
import { authorSuffixOf } from '../../store/support/own-id.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { writingAs } from '../../store/extension/write-author.ts'
import { eraseActionsOf, stuckActionsOf } from '../actions/erasing.ts'
import { majorityOf } from '../agree/paxos.ts'
import { eraseFromIndex } from '../derive/index-entries.ts'
import { groupOf, nameOf } from '../../files/reference.ts'
import type { InnerFilesHandler } from '../files/server/handler.ts'
import { isHistory } from '../keys/history-names.ts'
import { devicesListOf } from '../session/ticketed-devices.ts'
import type { Counts } from '../quota/counts.ts'
import { eraseGroup, type NamesUnder } from '../members/erasing.ts'
import { teamOfName, userGroup } from '../model/ids.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import type { Memberships } from '../members/memberships.ts'
import { userListOf } from '../members/stored.ts'
import { hasOtherMembers, leaveAllTeams, teamsLosing } from '../members/user-leaving.ts'
import type { Erasure } from '../members/erasure-types.ts'

export interface UserDataDependencies {
  readonly peer: Peer
  readonly namesUnder: NamesUnder
  readonly files: InnerFilesHandler | undefined
  readonly memberships: Memberships | undefined
  readonly counts: Counts | undefined
  readonly signal: AbortSignal
}

const page = { limit: 1000, bytesMax: 4_000_000 }
/** What an erasure leaves behind, in the words of its report. */
const stays = {
  entries: 'Her entries in teams and public collections. The ids of own entries have her name.',
  edits:
    'What she has written into entries and shared text that are not her own, and her name in their histories.',
  others:
    "Data outside the private collections and the teams, unless the app's onErase deletes it: an account that dynameshAdapter does not keep under this id, and what actions have written or claimed.",
  copies: 'Backups, and the copies on her devices and on those of other members.',
  bytes: 'Her keys in the store of each server, until `dynamesh compact` has run there a day later.'
}

export class UserData {
  readonly #dependencies: UserDataDependencies
  readonly #user: string
  readonly #erasesOwnEntries: boolean

  constructor(dependencies: UserDataDependencies, user: string, erasesOwnEntries: boolean) {
    this.#dependencies = dependencies
    this.#user = user
    this.#erasesOwnEntries = erasesOwnEntries
  }

  /**
   * Throws if the user has teams and the back end lacks the teams' rules. Without those rules, an
   * erasure could not take her out of her teams. Nor could it tell which of her files a team still
   * needs (`#isShared`), so it would delete them all.
   */
  async mustBeReachable(): Promise<void> {
    const { peer, memberships } = this.#dependencies
    if (memberships === undefined && (await userListOf(peer, this.#user).keys()).length > 0)
      throw new StoreError('ERR_OPTIONS', 'This user has teams, so erasing needs the option teams.')
  }

  /** Says what `erase` would do now. */
  async survey(): Promise<Erasure> {
    const user = this.#user
    const { memberships } = this.#dependencies
    await this.mustBeReachable()
    let privateEntries = 0
    let ownEntries = 0
    for await (const list of this.#listsUnder(this.#privateScopes()))
      if (isListOfEntries(list))
        for await (const items of this.#itemsOf(list)) privateEntries += items.length
    for await (const list of this.#sharedLists())
      if (isListOfEntries(list))
        for await (const items of this.#ownItemsOf(list)) ownEntries += items.length
    const { erased, keptFiles } = await this.#files()
    const { entries, ...always } = stays
    return {
      user,
      privateEntries,
      ownEntries,
      files: erased.length,
      keptFiles,
      stuckActions: await stuckActionsOf(this.#dependencies, user),
      teams: memberships === undefined ? [] : await teamsLosing(memberships, user),
      stays: [
        ...(this.#erasesOwnEntries || !memberships ? [] : [entries]),
        ...Object.values(always)
      ]
    }
  }

  erase(): Promise<void> {
    return writingAs({ via: 'erasure' }, () => this.#erase())
  }

  /** Her actions end first, because they may still write, and join or create a team. */
  async #erase(): Promise<void> {
    const user = this.#user
    const { peer, memberships, files, signal } = this.#dependencies
    const options = { w: majorityOf(peer).write.w, signal }
    await eraseActionsOf(this.#dependencies, user)
    if (memberships !== undefined) await leaveAllTeams({ ...this.#dependencies, memberships }, user)
    for (const scope of this.#privateScopes()) await eraseGroup(peer, scope, this.#dependencies)
    const deleteItem = async (list: Uint8Array, item: Uint8Array): Promise<void> => {
      await peer.delete([list, item], null, { ...options, force: true })
    }
    for await (const list of this.#sharedLists()) {
      if (isLog(list)) {
        if (this.#isOwn(documentIdOf(list))) await peer.deleteList(list, options)
        continue
      }
      for await (const items of this.#ownItemsOf(list))
        await forEachConcurrently(items, requestsAtOnce, item => deleteItem(list, item), 'continue')
    }
    await forEachConcurrently(
      (await this.#files()).erased,
      requestsAtOnce,
      async path => files?.delete({ path }),
      'continue'
    )
    await files?.eraseDeleted(user)
    await peer.deleteList(devicesListOf(user), options)
    for (const name of memberships?.rules.private.keys() ?? [])
      await eraseFromIndex(this.#dependencies, name, user)
    // The stored counter of her quota has her name in its key. A recount finds 0 bytes, and so
    // deletes it.
    await this.#dependencies.counts?.recount(`user:${userGroup(user)}`)
  }

  #privateScopes(): readonly string[] {
    const names = this.#dependencies.memberships?.rules.private.keys() ?? []
    return [...names].map(name => `${name}:${userGroup(this.#user)}`)
  }

  /**
   * The lists of all team and public collections. Nothing records in which teams she has once been,
   * so all are read.
   */
  #sharedLists(): AsyncIterable<Uint8Array> {
    const rules = this.#erasesOwnEntries ? this.#dependencies.memberships?.rules : undefined
    return this.#listsUnder(rules ? [...rules.teamCollections, ...rules.public.keys()] : [])
  }

  async *#listsUnder(prefixes: readonly string[]): AsyncGenerator<Uint8Array> {
    const { peer, namesUnder, signal } = this.#dependencies
    for (const prefix of prefixes) yield* namesUnder(peer, 'lists', utf8(prefix), signal)
  }

  async *#itemsOf(list: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    const { peer, signal } = this.#dependencies
    let from: Uint8Array | undefined
    do {
      const read = await peer.range(list, { ...majorityOf(peer).read, ...page, from, signal })
      yield read.entries.map(({ item }) => item)
      from = read.next
    } while (from !== undefined)
  }

  async *#ownItemsOf(list: Uint8Array): AsyncGenerator<readonly Uint8Array[]> {
    for await (const items of this.#itemsOf(list)) yield items.filter(item => this.#isOwn(item))
  }

  #isOwn(id: Uint8Array | undefined): boolean {
    return id !== undefined && textOf(id)?.endsWith(authorSuffixOf(this.#user)) === true
  }

  /**
   * Splits her files into erased and kept ones. Unless her own entries are erased too, a file stays
   * if it is in a public collection, or in a team that has other members. Her entries stay there,
   * and a receipt must stay with its expense.
   */
  async #files(): Promise<{ readonly erased: readonly string[]; readonly keptFiles: number }> {
    const paths = (await this.#dependencies.files?.filesOf(this.#user)) ?? []
    const kept = new Set<string>()
    for (const group of this.#erasesOwnEntries ? [] : new Set(paths.map(groupOf)))
      if (await this.#isShared(nameOf(group) ?? '')) kept.add(group)
    const erased = paths.filter(path => !kept.has(groupOf(path)))
    return { erased, keptFiles: paths.length - erased.length }
  }

  async #isShared(group: string): Promise<boolean> {
    const { memberships } = this.#dependencies
    const [collection = ''] = group.split(/[:/]/)
    const team = teamOfName(group)
    if (memberships?.rules.teamCollections.has(collection) === true && team !== undefined)
      return hasOtherMembers(memberships, team, this.#user)
    return memberships?.rules.public.has(collection) === true
  }
}

const anyItem = Uint8Array.of(0xff)
/**
 * Returns the id of the entry whose shared text a log holds. That id is part of the log's name.
 * `entryOfWrite` extracts it from a whole key, so the name is joined with an arbitrary item.
 */
const documentIdOf = (log: Uint8Array): Uint8Array | undefined =>
  entryOfWrite(itemKey(log, anyItem))

/** True for a list that holds the edits of a shared text. */
const isLog = (list: Uint8Array): boolean => isLogName(textOf(list) ?? '')
/**
 * True for a list of the app's own entries. False for the lists that dynamesh keeps beside it: the
 * logs of shared texts, histories, and the forwarding addresses of moved entries.
 */
const isListOfEntries = (list: Uint8Array): boolean =>
  !isLog(list) && !isHistory(textOf(list) ?? '') && !isAddressList(textOf(list) ?? '')
