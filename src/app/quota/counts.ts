/**
 * Counts the bytes that each *account* (a team or a user, see `accounts.ts`) stores, for its quota.
 * The counters are in the *ledger* (`ledger.ts`), and change in two ways:
 *
 * 1. The validator (`check.ts`) calls `add` for each client's write, which adjusts the counter at
 *    once. The write's `key:changed` event is then *expected*, and is not counted again.
 * 2. Any other change, such as an expiry or a back end's write, has an unknown size. It requests a
 *    *recount*, a full scan of the account that corrects the counter (`recounts.ts`).
 *
 * Files and history records have counters of their own in the account's row (`stored.ts`). Each
 * file is stored under a name, its *group*, which has the form of a list's name. That name decides
 * which account pays for the file.
 *
 * Ada's page can create a team offline and fill it, so the team's data may arrive before any server
 * knows the team. That data is charged to a *founder* account of Ada's until a server does know it.
 *
 * Each server runs this class, and they share the ledger.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { CheckedWrite } from '../../dynamo/core/write-check.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { segmentOfUser } from '../../files/reference.ts'
import { teamOfName } from '../model/ids.ts'
import type { Worker } from '../runtime/durable-queue.ts'
import type { CheckedRules } from '../model/rules.ts'
import { teamListName } from '../members/stored.ts'
import { accountOf, declaredBytesMax, partsOfAccount, type AccountName } from './accounts.ts'
import { HistoryQuota } from './history-quota.ts'
import { Ledger, type Account } from './ledger.ts'
import { measuredBytes, nameText, rolesIn, type MeasureDependencies } from './measure.ts'
import { Recounts, type RecountScope } from './recounts.ts'
import { addedPrefix, bytesIn, cellsOf, filesCellOf, usersWithFiles } from './stored.ts'

/** The bytes of a user's files, by their groups. */
export type FileGroups = ReadonlyMap<string, number>

/**
 * Two running totals: the bytes of the writes that are validated, and of those that are also
 * stored. Their difference is in flight between validation and the disk.
 */
interface WriteProgress {
  validated: number
  stored: number
}

/** What this process knows of an account. */
interface LocalState {
  /** True if the account has changed since the last whole recount. */
  hasChanged: boolean
  /**
   * The bytes that deletes have subtracted since the last recount, and that another server may have
   * subtracted too.
   */
  doubtfulFreedBytes: number
  readonly added: WriteProgress
  readonly subtracted: WriteProgress
  /** How long the last recount of the entries took. */
  lastRecountMs: number
}

/** No more writes than this are ever between their validation and the disk. */
const expectedMax = 4096
/** A caller waits for a pending recount only if the last one took less than this. */
const quickRecountMs = 500
/** A team's id begins with this many characters of its founder's hash. */
const founderHashLength = 19

export class Counts {
  readonly rules: CheckedRules
  readonly ledger: Ledger
  /**
   * Lists a user's files. A server of `dynamesh start` has no file storage, and leaves the files'
   * counts as they are.
   */
  filesOf: ((user: string) => Promise<FileGroups>) | undefined
  readonly #dependencies: MeasureDependencies
  readonly #recounts: Recounts
  readonly #historyQuota: HistoryQuota
  /** The keys whose next change is counted already, with what to do when it is stored. */
  readonly #expected = new RecentMap<string, { changes: number; onStored: () => void }>(expectedMax)
  readonly #localStates = new WeakMap<Account, LocalState>()

  constructor(dependencies: MeasureDependencies & Worker) {
    this.rules = dependencies.rules
    this.#dependencies = dependencies
    this.ledger = new Ledger(dependencies.peer, dependencies, name => this.#invalidate(name))
    this.#historyQuota = new HistoryQuota(dependencies.peer)
    this.#recounts = new Recounts((name, scope) => this.#runRecount(name, scope), dependencies)
    dependencies.peer.addEventListener(
      'key:changed',
      ({ detail }) => this.#onKeyChanged(detail.key),
      {
        signal: dependencies.signal
      }
    )
  }

  /** The account that is charged for a list, a key or a group of files with this name. */
  accountOf(name: string, isMember?: (team: string) => boolean): AccountName | undefined {
    const isTeam = (team: string): boolean =>
      this.ledger.get(`team:${team}`) !== undefined || isMember?.(team) === true
    return accountOf(this.rules, name, isTeam)
  }

  bytesMaxOf(name: AccountName): number | undefined {
    // The cell `bound` is a quota that `setSpace` has given this account. It overrides the model's.
    return bytesIn(this.ledger.get(name)?.row['bound']) ?? declaredBytesMax(this.rules, name)
  }

  /** Whether a new history record for an entry of this list may keep its values. */
  hasHistorySpace(list: string): boolean {
    const name = this.accountOf(list)
    const account = name && this.ledger.get(name)
    if (account === undefined) return true
    return this.#historyQuota.hasSpace(account, this.bytesMaxOf(account.name) ?? Infinity)
  }

  /** Called when a history record is about to be stored, or to grow by this many bytes. */
  addHistory(list: string, bytes: number): void {
    const name = this.accountOf(list)
    const account = name && this.ledger.get(name)
    if (account !== undefined) this.#historyQuota.add(account, bytes)
  }

  /** Called when a validated write is about to be stored. */
  add(name: AccountName, { key, client, mayLag }: CheckedWrite, bytes: number): void {
    const id = toMapKey(key)
    const account = this.#openForChange(name)
    const bytesMax = this.bytesMaxOf(name) ?? Infinity
    // If the client is this server itself, the write came over HTTP. Such a write is validated
    // before it is made, on the assumption that it replaces all of the key's values, and it may
    // then replace fewer. So only its growth is counted now, and what it frees is left to a
    // recount.
    const isOverHttp = client === this.#dependencies.peer.peerId
    const local = this.#localStateOf(account)
    if (!isOverHttp) this.#expect(id, local, bytes)
    this.ledger.add(account, isOverHttp ? Math.max(bytes, 0) : bytes, bytesMax)
    // `mayLag` says that other owners may have writes that this server lacks. Say that Ada deletes
    // an entry through one server, and Ben through another that has not heard of her delete. Both
    // servers subtract its size, and the count is too low. So a recount is requested when such
    // bytes reach a quarter of the quota.
    if (mayLag && bytes < 0) local.doubtfulFreedBytes -= bytes
    const mayHaveFreedUncounted = isOverHttp && bytes <= 0
    const mayBeFarTooLow = local.doubtfulFreedBytes > bytesMax / 4
    if (mayHaveFreedUncounted || mayBeFarTooLow)
      this.#recounts.request(name, { entries: true, isUrgent: true })
  }

  /**
   * Called when a write was refused because the account is over its quota. It requests a recount,
   * so that nobody is refused for long by a count that is too high.
   */
  refused(name: AccountName): void {
    if (this.#localStateOf(this.ledger.open(name)).hasChanged)
      this.#recounts.request(name, { entries: true, files: true, isUrgent: true })
  }

  /**
   * Sets the bytes of a user's files. `groups` has all her groups of files, and those that she has
   * just emptied.
   */
  setFileUsage(user: string, groups: FileGroups): void {
    for (const [name, bytes] of this.#bytesByAccount(groups)) {
      const countedBytes = bytesIn(this.ledger.get(name)?.row[filesCellOf(user)]) ?? 0
      if (bytes === countedBytes) continue
      this.ledger.set(this.#openForChange(name), filesCellOf(user), bytes)
      // Another server may have stored a file of hers since `groups` was listed.
      this.#recounts.request(name, { user })
    }
  }

  /**
   * Requests a recount of a user's files, after one has been added to this group or deleted from
   * it.
   */
  invalidateFiles(user: string, group: string): void {
    const name = this.accountOf(group)
    if (name !== undefined) this.#recounts.request(name, { user, isUrgent: true })
  }

  /**
   * Returns a team's account, or `undefined` if there is no such team. If the account has never
   * been counted, this counts it first. Otherwise it waits for a pending recount only if the last
   * one was quick.
   */
  async team(team: string): Promise<Account | undefined> {
    const name = `team:${team}` as const
    await this.ledger.loaded
    const account = this.ledger.get(name)
    const lastRecountMs = (account && this.#localStates.get(account))?.lastRecountMs ?? 0
    if (account?.isCounted !== true) await this.recount(name)
    else if (lastRecountMs < quickRecountMs) await this.#recounts.finish(name)
    return this.ledger.get(name)
  }

  recount(name: AccountName): Promise<void> {
    this.#recounts.request(name, { entries: true, files: true })
    return this.#recounts.finish(name)
  }

  /**
   * Opens an account that is about to change. A crash may have lost its last additions, so the
   * first change after a start requests a recount.
   */
  #openForChange(name: AccountName): Account {
    const account = this.ledger.open(name)
    if (!this.#localStates.has(account))
      this.#recounts.request(name, { entries: true, files: true, isUrgent: !account.isCounted })
    this.#localStateOf(account).hasChanged = true
    return account
  }

  #localStateOf(account: Account): LocalState {
    const local = this.#localStates.get(account) ?? {
      hasChanged: true,
      doubtfulFreedBytes: 0,
      added: { validated: 0, stored: 0 },
      subtracted: { validated: 0, stored: 0 },
      lastRecountMs: 0
    }
    this.#localStates.set(account, local)
    return local
  }

  /**
   * Notes a write that is counted and not stored yet, so that `#onKeyChanged` does not take it for
   * an unknown change, and a recount knows how many bytes are in flight.
   */
  #expect(id: string, { added, subtracted }: LocalState, bytes: number): void {
    added.validated += Math.max(bytes, 0)
    subtracted.validated -= Math.min(bytes, 0)
    const addedSoFar = added.validated
    const subtractedSoFar = subtracted.validated
    this.#expected.set(id, {
      changes: (this.#expected.get(id)?.changes ?? 0) + 1,
      onStored: () => {
        added.stored = Math.max(added.stored, addedSoFar)
        subtracted.stored = Math.max(subtracted.stored, subtractedSoFar)
      }
    })
  }

  /**
   * Handles a stored change. One that was not expected is a write of a back end or of another
   * server, an expiry or an import.
   */
  #onKeyChanged(key: Uint8Array): void {
    const id = toMapKey(key)
    const expected = this.#expected.take(id)
    if (expected !== undefined) {
      expected.onStored()
      expected.changes--
      if (expected.changes > 0) this.#expected.set(id, expected)
      return
    }
    const list = nameText(partsOf(key)?.[0] ?? key)
    const team = list.startsWith(`${teamListName}:`) ? teamOfName(list) : undefined
    if (team !== undefined) {
      // The team's row `@about` changes when the team is created or deleted.
      if (id.endsWith('@about')) this.#invalidate(`team:${team}`)
      return
    }
    const name = this.accountOf(list)
    if (name !== undefined) this.#invalidate(name)
  }

  #invalidate(name: AccountName): void {
    const account = this.ledger.get(name)
    const local = account && this.#localStates.get(account)
    if (local !== undefined) local.hasChanged = true
    this.#recounts.request(name, { entries: true, isUrgent: account?.isCounted !== true })
  }

  /**
   * Recounts what `scope` names of an account, and saves the result. A team without members loses
   * its account.
   */
  async #runRecount(name: AccountName, scope: RecountScope): Promise<void> {
    const { ledger } = this
    await ledger.loaded
    const [kind, id] = partsOfAccount(name)
    const startMs = realEnvironment.monotonicMs()
    const roles = kind === 'team' ? await rolesIn(this.#dependencies.peer, id) : undefined
    if (roles?.size === 0) {
      const obsolete = ledger.get(name)
      return obsolete && ledger.drop(obsolete)
    }
    const account = ledger.open(name)
    const {
      entries: countsEntries,
      files: countsAllFiles,
      users
    } = account.isCounted ? scope : this.#firstScope(scope, id, roles)
    // These two fields are reset before the scan, so that a write during the scan sets them again.
    const local = this.#localStateOf(account)
    if (countsEntries) local.doubtfulFreedBytes = 0
    if (countsEntries && countsAllFiles) local.hasChanged = false

    if (countsAllFiles) for (const user of usersWithFiles(account.row)) users.add(user)
    const hasNewFileCount = await this.#countFiles(account, users)
    const hasNewCount = countsEntries && (await this.#countStored(account))
    if (countsEntries) local.lastRecountMs = realEnvironment.monotonicMs() - startMs

    // An empty team keeps its row, because that row also says that the team exists.
    const isEmpty = account.bytes + account.historyBytes === 0
    if (kind !== 'team' && isEmpty) await ledger.drop(account)
    else if (hasNewFileCount || hasNewCount) await ledger.save(account)
  }

  /** The scope of an account's first recount. Only a team has `roles`. */
  #firstScope(
    { users }: RecountScope,
    id: string,
    roles?: ReadonlyMap<string, string>
  ): RecountScope {
    // What a page has put into its new team was charged to the founder until now.
    const founder = `founder:${id.slice(0, founderHashLength)}` as const
    if (roles !== undefined && this.ledger.get(founder) !== undefined)
      this.#recounts.request(founder, { entries: true, files: true, isUrgent: true })
    const members = [...(roles?.keys() ?? [])].map(segmentOfUser)
    return { entries: true, files: true, users: new Set([...users, ...members]) }
  }

  /**
   * Sets the bytes of these users' files, each in the cell `/user`. True if a count has changed.
   */
  async #countFiles(account: Account, users: ReadonlySet<string>): Promise<boolean> {
    const cellsBefore = account.localCells
    for (const user of users) {
      const groups = await this.filesOf?.(user)
      const bytes = groups && (this.#bytesByAccount(groups).get(account.name) ?? 0)
      if (bytes !== undefined && bytes !== (bytesIn(account.row[filesCellOf(user)]) ?? 0))
        account.set(filesCellOf(user), bytes)
    }
    return account.localCells !== cellsBefore
  }

  /** Recounts the entries and the history. True if a count has changed. */
  async #countStored(account: Account): Promise<boolean> {
    const hasNewCount = await this.#countEntries(account)
    const historyBytes = await this.#measure(account, 'history')
    this.#historyQuota.recounted(account)
    if (historyBytes === account.historyBytes) return hasNewCount
    account.set('history', historyBytes)
    return true
  }

  /**
   * Recounts the entries, and returns true if the row must be saved. Writes go on during the scan,
   * which may see or miss each of them. So the scan proves only that the true count lies between
   * `least` and `most`, and the running estimate is clamped to that range. Say that the scan finds
   * 100 bytes while Ada adds 10. The true count is then 100 if the scan saw her write, or else 110.
   */
  async #countEntries(account: Account): Promise<boolean> {
    const { added, subtracted } = this.#localStateOf(account)
    const estimateBefore = account.entryBytes
    const subtractedBefore = subtracted.stored
    // The scan may miss a write that is validated and not stored yet, so this recount lets the
    // count exceed the scan by those bytes. But that write may also fail, and must not use up quota
    // for good. So it stops counting as in flight here, and the next recount believes its own scan.
    const inFlight = added.validated - added.stored
    added.stored = added.validated
    const measured = await this.#measure(account, 'entries')

    const estimate = account.entryBytes
    // `growth` is the net size of the writes that were counted during the scan. The scan may have
    // missed them.
    const growth = estimate - estimateBefore
    // The scan may have seen an entry that came and went, or whose delete was not stored yet.
    const maybeSeenDeleted = subtracted.validated - subtractedBefore
    const least = measured + Math.min(growth, -maybeSeenDeleted)
    const most = measured + Math.max(growth, 0)
    const clamped = Math.min(Math.max(estimate, least), most + inFlight)
    const count = Math.max(clamped, 0)
    // If the count relies on writes in flight, another recount must confirm them.
    if (count > most) this.#invalidate(account.name)

    return replaceEntryCount(account, count)
  }

  #measure({ name }: Account, what: 'entries' | 'history'): Promise<number> {
    const teams = new Map<string, boolean>()
    return measuredBytes(this.#dependencies, name, what, async team => {
      if (!teams.has(team)) teams.set(team, await this.#isTeam(team))
      return teams.get(team) === true
    })
  }

  async #isTeam(team: string): Promise<boolean> {
    if (this.ledger.get(`team:${team}`) !== undefined) return true
    if ((await rolesIn(this.#dependencies.peer, team)).size === 0) return false
    this.#openForChange(`team:${team}`)
    return true
  }

  #bytesByAccount(groups: FileGroups): ReadonlyMap<AccountName, number> {
    const totals = new Map<AccountName, number>()
    for (const [group, bytes] of groups) {
      const name = this.accountOf(group)
      if (name !== undefined) totals.set(name, (totals.get(name) ?? 0) + bytes)
    }
    return totals
  }
}

/**
 * Makes `count` the whole count of an account's entries, in place of the last recount and of what
 * the servers have added since. Returns false if the row says just that already.
 */
function replaceEntryCount(account: Account, count: number): boolean {
  const hasAdditions = cellsOf(account.row, addedPrefix(account.row)).length > 0
  const isSaved = count === bytesIn(account.row['count']) && account.pending === 0 && !hasAdditions
  if (isSaved) return false
  account.pending = 0
  account.set('count', count)
  return true
}
