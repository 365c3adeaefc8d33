/**
 * A peer's mailboxes, one at each of its relays. A *mailbox* is an encrypted copy of a group's
 * data, by which members sync who are never online together (`../README.md`). This class starts a
 * `MailboxSync` for each, and combines their states. Only a peer that uses mailboxes loads it.
 *
 * On a *first visit*, a page shows rows from the first relay's mailbox before the peer's code has
 * loaded. A `Handover` passes those downloads on to the peer, and its `shownNames` are the segments
 * that the page shows.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import type { RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import type { MailboxState, MailboxStatus } from '../../api/mailbox.ts'
import type { PeerStatus } from '../../api/status.ts'
import type { MemberRun } from '../../engine/driver/run.ts'
import { within } from '../../support/wait.ts'
import { portableCipher, type MailboxCipher } from '../format/cipher.ts'
import { mailboxKeys, type MailboxKeys } from '../format/keys.ts'
import { checkpointName } from './checkpoint.ts'
import { DroppedMailbox } from './dropped-mailbox.ts'
import type { Exchange } from './exchange.ts'
import { firstVisitSeal, type Handover } from './handover.ts'
import { KnownMailbox } from './known-mailbox.ts'
import { LocalEntries } from './local-entries.ts'
import { MailboxClient } from './mailbox-client.ts'
import { MailboxSync } from './mailbox-sync.ts'
import { PartialSegments } from './partial-segments.ts'

/** One mailbox is enough, so the group's state is the first of these that any mailbox has. */
const statesByRank = ['synced', 'syncing', 'checking', 'full', 'erased', 'away'] as const

/** A start must end even on a disk that has stopped answering. */
const storeShownMsMax = 120_000

export type StartMailboxes = (run: MemberRun, handover?: Handover) => Mailboxes

export interface PageListener {
  /** The network has changed, or the page is shown again. */
  readonly recheck: () => void
  /** The page is hidden, and may end at any moment. */
  readonly flush: () => void
}

export interface MailboxPlatform {
  readonly connect: (relay: string, mailboxId: string) => RemoteMailbox
  readonly cipherOf?: (keys: MailboxKeys) => MailboxCipher
  readonly isHidden?: () => boolean
  readonly observePage?: (listener: PageListener, until: AbortSignal) => void
}

export class Mailboxes {
  readonly #run: MemberRun
  readonly #syncs: readonly MailboxSync[]
  /** The mailboxes at relays that the app has dropped. They count for no state of the group. */
  readonly #dropped: readonly DroppedMailbox[]
  readonly #stopped = new AbortController()
  /** Aborts when the network is cut or the peer stops. A restored network gets a new one. */
  #connection = new AbortController()

  constructor(run: MemberRun, platform: MailboxPlatform, handover?: Handover) {
    const { connect, cipherOf = portableCipher, isHidden = () => false } = platform
    this.#run = run
    const { secrets, cluster, relays, droppedRelays = [] } = run.options
    const keys = mailboxKeys(secrets[0] as string, cluster)
    const cipher = cipherOf(keys)
    const local = new LocalEntries(run)
    const signal = (): AbortSignal => this.#connection.signal
    // An empty step of the driver makes the peer compute the group's state again.
    const changed = (): void => run.driver.step(() => undefined)
    // This is called when a mailbox turns out to have lost entries, which may include this device's
    // writes. Unless another mailbox is synced, those writes no longer count as uploaded.
    const lostEntries = (): void =>
      run.driver.step(() => {
        if (this.state !== 'synced') run.ringPeer.unshared.setAllInMailbox(false)
      })
    const exchangeWith = (relay: string): Exchange => {
      const known = new KnownMailbox(run, relay, keys.id)
      const client = new MailboxClient({
        id: keys.id,
        clock: run.clock,
        remote: connect(relay, keys.id),
        handover: relay === relays[0] ? handover : undefined,
        signal,
        isHidden
      })
      const partial = new PartialSegments(run, client, checkpointName(relay, keys.id))
      return { run, keys, cipher, local, known, signal, client, partial }
    }
    this.#syncs = [...new Set(relays)].map(
      relay => new MailboxSync(relay, exchangeWith(relay), { changed, lostEntries })
    )
    this.#dropped = droppedRelays.map(
      relay => new DroppedMailbox(relay, exchangeWith(relay), changed)
    )
    local.observe(ref => {
      for (const sync of this.#syncs) sync.replicaChanged(ref)
    })
    run.driver.onStepped.add(() => {
      for (const sync of this.#syncs) sync.pollIfDue()
      this.#confirmOwnWrites()
    })
    platform.observePage?.(
      { recheck: () => this.#recheck(), flush: () => this.#flush() },
      this.#stopped.signal
    )
    // On a first visit, only the relay whose rows the page shows starts now. `storeShown` starts
    // the others.
    for (const sync of handover?.shownNames ? this.#syncs.slice(0, 1) : this.#all) sync.resume()
  }

  /**
   * Returns the peer's *seal*, the key of the MAC by which it recognises the contexts that it has
   * given to callers. This one also accepts the contexts that a page has made on a first visit,
   * before the peer ran (`handover.ts`).
   */
  get seal(): ContextSeal {
    const { seal, options } = this.#run
    // A group can move to a new invite link before a first visit and during it. So the page may
    // have made its contexts under any of the group's links.
    const links = options.formerLinks?.map(({ cluster, secret }) => ({
      cluster,
      secrets: [secret]
    }))
    return {
      ...seal,
      others: [...(seal.others ?? []), ...(links ?? [options]).map(firstVisitSeal)]
    }
  }

  get state(): MailboxState {
    return statesByRank.find(state => this.#syncs.some(sync => sync.shownState === state)) ?? 'away'
  }

  /** True while a mailbox is being listed, and none has been yet. */
  get isChecking(): boolean {
    const isListed = this.#syncs.some(({ hasDownloaded }) => hasDownloaded)
    return !isListed && this.#syncs.some(({ state }) => state === 'checking')
  }

  /** True if every relay has said that it keeps no mailboxes. */
  get areNoneKept(): boolean {
    return this.#syncs.every(({ isKept }) => !isKept)
  }

  /** True if the group does without mailboxes (`MailboxSync.isUnused`). */
  get areUnused(): boolean {
    return this.#syncs.every(({ isUnused }) => isUnused)
  }

  /** True once this run has merged all of one mailbox, and none is at its first check. */
  get hasDownloaded(): boolean {
    const isStarting = this.#syncs.some(({ shownState }) => shownState === 'checking')
    return !isStarting && this.#syncs.some(({ hasDownloaded }) => hasDownloaded)
  }

  get statuses(): readonly MailboxStatus[] {
    return this.#syncs.filter(({ isUnused }) => !isUnused).map(({ status }) => status)
  }

  get droppedStatus(): Pick<PeerStatus, 'droppedMailboxes'> {
    const droppedMailboxes = this.#dropped.map(({ status }) => status)
    return droppedMailboxes.length === 0 ? {} : { droppedMailboxes }
  }

  get isDownloading(): boolean {
    return this.#syncs.some(sync => sync.isDownloading)
  }

  /** True while entries arrive, or while no mailbox is synced and one is asked for its news. */
  get isReceiving(): boolean {
    const mayLackNews = this.state !== 'synced'
    return this.isDownloading || (mayLackNews && this.#syncs.some(sync => sync.isRechecking))
  }

  /** True if a mailbox has every write that this device has made in its replica. */
  get haveOwnWrites(): boolean {
    return this.#run.ringPeer.unshared.areAllInMailbox
  }

  /**
   * Resolves when a mailbox has brought data, or when all mailboxes have been checked. A new peer
   * waits for this, because its first read would otherwise be empty.
   */
  firstDownloaded(timeoutMs: number): Promise<void> {
    const isChecked = ({ state }: MailboxSync): boolean => state !== 'checking'
    const hasData = (): boolean => this.state === 'synced' && this.#run.protocol.keys > 0
    return this.#until(() => this.#syncs.every(isChecked) || hasData(), timeoutMs)
  }

  /**
   * Resolves when the replica has stored the segments that the page shows on a first visit, or has
   * failed to. That needs no network, because the page has downloaded them. Then every mailbox is
   * checked, because it may have news by now. `advanced` is called after each step of the driver
   * during the wait, so that those who wait for the peer's start can see that it makes progress.
   */
  async storeShown(advanced: (() => void) | undefined): Promise<void> {
    await this.#until(() => {
      advanced?.()
      return this.#syncs[0]?.state !== 'checking'
    }, storeShownMsMax)
    for (const sync of this.#all) sync.resume()
  }

  /** For a peer that stops: gives its last edits some time to reach a mailbox that works. */
  flushed(isOutboxEmpty: () => boolean, timeoutMs: number): Promise<void> {
    this.#flush()
    const cannotUpload = (): boolean => ['full', 'erased', 'away'].includes(this.state)
    return this.#until(() => (isOutboxEmpty() && this.haveOwnWrites) || cannotUpload(), timeoutMs)
  }

  /**
   * Erases the mailboxes, or with `false` opens erased ones again. It tries every relay, and
   * rejects if one has failed.
   */
  async setErased(isErased: boolean): Promise<void> {
    if (this.#connection.signal.aborted) throw this.#connection.signal.reason
    const results = await Promise.allSettled(this.#syncs.map(sync => sync.setErased(isErased)))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }

  cut(isCut: boolean): void {
    if (isCut) return this.#disconnect('The network is cut by cutNetwork().')
    if (this.#stopped.signal.aborted || !this.#connection.signal.aborted) return
    this.#connection = new AbortController()
    for (const sync of this.#all) sync.resume()
  }

  stop(): void {
    this.#stopped.abort()
    this.#disconnect('The peer has stopped.')
  }

  get #all(): readonly (MailboxSync | DroppedMailbox)[] {
    return [...this.#syncs, ...this.#dropped]
  }

  #recheck(): void {
    for (const sync of this.#syncs) sync.recheck()
    for (const mailbox of this.#dropped) mailbox.resume()
  }

  #flush(): void {
    for (const sync of this.#syncs) sync.flush()
  }

  #disconnect(problem: string): void {
    this.#connection.abort(new StoreError('ERR_MAILBOX', problem))
    for (const sync of this.#all) sync.suspend(problem)
  }

  /**
   * Marks this device's writes as uploaded once a mailbox is synced. It waits while a write is on
   * its way to the disk, because the sync has not seen that write yet.
   */
  #confirmOwnWrites(): void {
    const { ringPeer, driver } = this.#run
    if (this.haveOwnWrites || this.state !== 'synced') return
    if (ringPeer.replica.keysUnderWay().length === 0)
      driver.step(() => ringPeer.unshared.setAllInMailbox(true))
  }

  /** Resolves when `holds` is true after a step of the driver, or after the timeout. */
  async #until(holds: () => boolean, timeoutMs: number): Promise<void> {
    if (holds()) return
    const { clock, driver } = this.#run
    let wake = (): void => undefined
    const stepped = (): void => (holds() ? wake() : undefined)
    driver.onStepped.add(stepped)
    await within(clock, timeoutMs, done => (wake = done))
    driver.onStepped.delete(stepped)
  }
}
