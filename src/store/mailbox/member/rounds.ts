/**
 * A member's anti-entropy with the mailbox at one relay. It goes in *rounds*: merge what the
 * mailbox has into the replica, and then upload whatever still differs. That one rule sends the
 * member's own edits, and those that she has from members who use no mailbox. It also repairs a
 * lost acknowledgement, and refills a relay that has lost its disk or gone back in time.
 *
 * This class does the download, and holds the objects that do the upload. `mailbox-sync.ts` decides
 * when a round runs, and makes one call at a time.
 *
 * A *mailbox* is an encrypted log of a group's entries. Its *listing* names its files (*segments*),
 * and the newest segment has a *summary* of the whole mailbox (`../format/body.ts`).
 *
 * `known` is what this device has merged of the mailbox so far, `local` is its replica, and a
 * *place* is an entry's position on the ring, which identifies it.
 *
 * A group replaces its invite link to remove somebody, and the new link has a new mailbox. The
 * *gate* lets a peer sync only while its link is known to be the group's newest.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { pause } from '../../support/pause.ts'
import { isListing } from '../../../relay-formats/listing.ts'
import { Appender } from './appender.ts'
import type { Contents } from './contents.ts'
import { Differences } from './differences.ts'
import { Download } from './download.ts'
import type { Exchange } from './exchange.ts'
import type { EntryRef } from './local-entries.ts'
import { Upload } from './upload.ts'
import { isUnconfirmed } from './wholeness.ts'

const readyPollMs = 20

export interface RoundListener {
  /** Entries have begun to arrive. */
  downloading(): void
  /** The mailbox may lack entries that it had. */
  lostEntries(): void
}

export class Rounds {
  isDownloading = false
  readonly differences: Differences
  readonly appender: Appender
  readonly upload: Upload
  readonly #exchange: Exchange
  readonly #listener: RoundListener
  #hasDownloaded = false

  constructor(exchange: Exchange, listener: RoundListener) {
    this.#exchange = exchange
    this.#listener = listener
    this.differences = new Differences(exchange)
    this.appender = new Appender(exchange)
    this.upload = new Upload(exchange, this.differences, this.appender)
  }

  /** Lists the mailbox, and merges what is new. */
  async download(): Promise<void> {
    const { known, local, client, signal, run } = this.#exchange
    await known.open()
    const names = await client.list(known.checkpoint.names)
    while (!local.isReady && !signal().aborted) await pause(run.clock, readyPollMs)
    this.differences.compareDigests()
    if (names !== undefined) await this.#merge(names)
    this.#reportDownloaded()
  }

  /**
   * Returns the listing that an erase (`isErased`) or a refill of an erased mailbox must replace.
   * Returns `undefined` if the mailbox is in that state already.
   */
  async listingToReplace(isErased: boolean): Promise<readonly string[] | undefined> {
    const { known, client } = this.#exchange
    try {
      // The mailbox may have the last copy of a friend's edit.
      await this.download()
      const { names, summary } = known.checkpoint
      return (summary?.isErased ?? false) === isErased ? undefined : names
    } catch (error) {
      // A mailbox that cannot be read can still be erased.
      if (!isErased || !isUnreadable(error)) throw error
      const names = (await client.list([])) ?? []
      if (!isListing(names)) throw error
      return names
    }
  }

  async #merge(names: readonly string[]): Promise<void> {
    const { known, run } = this.#exchange
    // The gate is asked again here, because the device may have slept since the round began.
    if (run.options.gate !== undefined) await run.options.gate.pass()
    const before = await known.contents()
    this.isDownloading = true
    this.#listener.downloading()
    let alreadyStored: ReadonlyMap<string, EntryRef> | undefined
    try {
      alreadyStored = await this.#scanBeforeFirstDownload(before)
      await new Download(this.#exchange, names, before, alreadyStored ?? new Map()).run()
      this.#reportDownloaded()
    } finally {
      this.isDownloading = false
    }
    const changed = new Set((await known.contents()).placesDifferingFrom(before))
    // After a download from scratch, `reset` has all keys compared with the mailbox, unless the
    // scan above has just listed them. Otherwise only the changed entries are compared again.
    if (before.live.size === 0 && alreadyStored === undefined) this.differences.reset()
    else this.differences.mailboxChanged(changed)
    await this.differences.refresh()
    // An entry that has just changed in the mailbox is usually newer there, and needs no upload. If
    // one needs it all the same, the relay may have gone back in time, and lost entries.
    if ([...this.differences.pending()].some(({ place }) => changed.has(place)))
      this.#listener.lostEntries()
  }

  /**
   * Scans the replica if it has data before its first download, and returns its entries. A member
   * who moves to a group's new link already has nearly all of the new mailbox, and need not merge
   * that again. The scan also finds what she must upload.
   *
   * A later download gets no scan, because it may be meant to bring back a damaged record. The scan
   * reads only keys and hashes, so it would list that record as present, and the download would
   * skip it.
   */
  async #scanBeforeFirstDownload(
    merged: Contents
  ): Promise<ReadonlyMap<string, EntryRef> | undefined> {
    const { run } = this.#exchange
    const isWorthScanning = !this.#hasDownloaded && merged.live.size === 0 && run.protocol.keys > 0
    this.#hasDownloaded = true
    return isWorthScanning ? this.differences.scanReplica() : undefined
  }

  /**
   * Tells the protocol that the replica has all of the mailbox. That may complete the peer's first
   * sync, and gives it the last writer's clock.
   */
  #reportDownloaded(): void {
    const { known, run, client } = this.#exchange
    const { summary } = known.checkpoint
    if (summary === undefined || summary.isErased) return
    const { firstSync, clocks, self } = run.ringPeer
    run.driver.step(() => {
      // Say that Ada and Ben are both newcomers, and meet at an empty mailbox. Each finds only the
      // other's edits there, and must not take those for all of the group's data. So such writers
      // mark their summaries as *unconfirmed* (`wholeness.ts`). A peer whose first sync has not
      // begun (`'none'`) reports a download only if another member has written the summary, without
      // that mark. Any other peer reports every download.
      const isOfGroup = summary.writer !== self && !isUnconfirmed(summary.source)
      if (isOfGroup || firstSync.state !== 'none') firstSync.receivedAll(summary.source)
      // A device deletes an expired value only once a second clock agrees that its time has come.
      // The last writer's clock can be that one. But the writer may be another browser on this very
      // phone, with the same wrong date, so the relay's clock must agree too.
      if (summary.writer !== self)
        clocks.toldByMailbox(Math.min(summary.wallMs, client.relayWallMs))
    })
  }
}

function isUnreadable(error: unknown): boolean {
  return error instanceof StoreError && error.details['isUnreadable'] === true
}
