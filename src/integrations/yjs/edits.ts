/**
 * Decides what an edit stores, so that it is not lost to a delete of its document.
 *
 * Ann types on a train, and Ben deletes the note meanwhile. Her edit alone could not be shown,
 * because it builds on text that is gone. So an edit that cannot be sent also writes the key, which
 * then outlasts Ben's delete, and saves the whole document if that is small. Otherwise the note is
 * made whole from her `Doc` when she is back. If she has closed it by then, she is told when she
 * opens it.
 */
import { encodeStateAsUpdate } from 'yjs'
import { strandedError } from './gaps.ts'
import type { Listing } from './listing.ts'
import { inLikelyOrder, updatesOf, type LogRecord } from './log-items.ts'
import type { DocDeps } from './parts.ts'
import type { Progress } from './progress.ts'
import type { Reader } from './reader.ts'
import type { Saver } from './saver.ts'
import { isUpdate } from './updates.ts'

/** A larger document is not sent again for each tunnel, only because it might have been deleted. */
const wholeBytesMax = 128 * 1024

interface Others {
  readonly reader: Reader
  readonly saver: Saver
  readonly listing: Listing
  readonly progress: Progress
}

export class Edits {
  readonly #deps: DocDeps
  readonly #others: Others
  /** Is set from an edit until all are on the server. It ends the subscription to their state. */
  #stopFollowing: (() => void) | undefined
  /** True once the key was written for the edits that cannot be sent. */
  #isRenewed = false
  #wasCurrent = false

  constructor(deps: DocDeps, others: Others) {
    this.#deps = deps
    this.#others = others
    deps.signal.addEventListener('abort', () => this.#stopFollowing?.())
  }

  get mayBeUnsent(): boolean {
    return this.#stopFollowing !== undefined
  }

  /**
   * True if the `Doc` has edits that the log has lost, so that nobody could show an edit behind
   * them. That happens offline too: a leading tab shows its edit to the others, and crashes before
   * it has stored it.
   */
  get #buildsOnLostEdits(): boolean {
    const { failures } = this.#deps
    // An edit that is refused or has failed is missing from the log too, but is not gone.
    const isStoring = (failures.of('refusal') ?? failures.of('saving')) === undefined
    return isStoring && this.#others.reader.hasLostEdits
  }

  save(update: Uint8Array): void {
    const { saver, listing } = this.#others
    if (listing.isDeleted || this.#buildsOnLostEdits) return this.saveWhole()
    listing.list()
    saver.add(update)
    this.#follow()
  }

  saveWhole(): void {
    const { reader, saver, listing } = this.#others
    reader.savedWhole()
    listing.renew()
    saver.add(encodeStateAsUpdate(this.#deps.doc))
    this.#follow()
  }

  /** The sync ends, and cannot see any more whether its last edits meet a delete. */
  closing(): void {
    const { reader, saver, listing, progress } = this.#others
    if (this.mayBeUnsent && listing.isListed && progress.state !== 'on the server') {
      if (!reader.isCurrent) this.#secure()
      else if (!this.#isRenewed) listing.renewInTurn()
    }
    saver.flush()
  }

  /** The reader has an update. */
  read(): void {
    const { isCurrent } = this.#others.reader
    const hasCaughtUp = isCurrent && !this.#wasCurrent
    this.#wasCurrent = isCurrent
    if (hasCaughtUp) this.#isRenewed = false
    if (hasCaughtUp || (isCurrent && this.#deps.failures.of('stranded edits') !== undefined))
      this.#mendOrTell()
    else if (this.mayBeUnsent && this.#others.listing.isListed && this.#buildsOnLostEdits)
      this.saveWhole()
  }

  #follow(): void {
    const { failures, signal } = this.#deps
    failures.passed('stranded edits')
    if (this.#stopFollowing !== undefined || signal.aborted) return
    // The first call of the listener comes from within `subscribe`.
    this.#stopFollowing = () => undefined
    this.#stopFollowing = this.#others.progress.subscribe(() => this.progressed())
  }

  /** The edits may have come further. */
  progressed(): void {
    const { saver, progress } = this.#others
    if (!this.mayBeUnsent || this.#deps.signal.aborted) return
    if (progress.state === 'on the server' && !saver.hasUnsaved) {
      this.#stopFollowing?.()
      this.#stopFollowing = undefined
      this.#isRenewed = false
    }
    // With full replication, a member who is away may delete the document at any time.
    const mayMeetDelete =
      this.mayBeUnsent && progress.state === 'saved here' && progress.isPeerToPeer
    if (progress.state === 'waiting for the network' || mayMeetDelete) this.#secure()
  }

  /** The edits cannot be sent, so the document may be deleted before they arrive. */
  #secure(): void {
    const { reader, listing } = this.#others
    if (this.#isRenewed || !reader.isLoaded || !listing.isListed) return
    this.#isRenewed = true
    const stored = [...reader.keyValues, ...reader.records.flatMap(updatesOf)]
    if (stored.reduce((bytes, { length }) => bytes + length, 0) <= wholeBytesMax) this.saveWhole()
    else listing.renew()
  }

  /** Looks for edits of this device that build on deleted text. */
  #mendOrTell(): void {
    const { reader, listing } = this.#others
    const { peer, doc, failures } = this.#deps
    const isOwn = ({ name, entries }: LogRecord): boolean =>
      name?.generation === 0 &&
      entries.some(({ siblings }) => siblings.some(it => it.writerReplica === peer.replicaId))
    const isDocWhole = doc.store.pendingStructs === null
    const mayHaveGap = !isDocWhole || reader.hasLostEdits || reader.uncounted.some(isOwn)
    const readable = mayHaveGap
      ? [...reader.records, ...reader.uncounted.filter(it => updatesOf(it).every(isUpdate))]
      : []
    const own = inLikelyOrder(readable.filter(isOwn))
    const error =
      own.length === 0 || failures.of('refusal') !== undefined
        ? undefined
        : strandedError(own, [...reader.keyValues, ...inLikelyOrder(readable).flatMap(updatesOf)])
    if (error === undefined) failures.passed('stranded edits')
    else if (isDocWhole && listing.isListed && reader.hasLostEdits) this.saveWhole()
    else failures.began('stranded edits', error)
  }
}
