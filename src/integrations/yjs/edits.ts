/**
 * Decides what an edit of a Yjs document stores, so that the edit is not lost to a concurrent
 * delete of the document. A document is a *log* of updates, and a *key* whose value is the log's
 * manifest. Usually an edit just appends its update to the log.
 *
 * Say that Ada types on a train, and Ben deletes the note meanwhile. When her edit arrives, the key
 * is deleted, and the text that the edit builds on is gone, so nobody could see it. Three things
 * prevent that loss:
 *
 * 1. An edit that cannot be sent also writes the key again, which is called a *renewal*. Ben's
 *    delete has not seen that write, so the key survives as a concurrent value.
 * 2. If the document is small, such an edit also saves it *whole*: the `Doc`'s entire state goes
 *    into the log as one update, which builds on nothing.
 * 3. A larger document is saved whole only when Ada is back, and finds that the log has lost text.
 *    If she has closed it by then, her edit is *stranded*, and she is told when she opens it.
 *
 * A *record* is one update in the log, and is stored as one or more *items* of a list. Each record
 * is tagged with an *edition*, a random number that tells this document from an earlier one under
 * the same key. The manifest lists the editions whose records are valid, and this `Doc` is *listed*
 * while its edition is among them.
 *
 * This class directs four components:
 *
 * - `reader` follows the stored key and log. It is *current* while it has what the owners have.
 * - `saver` writes to the log.
 * - `manifest` writes to the key.
 * - `progress` has the sync state of those writes. Its `isPeerToPeer` says that the cluster is a
 *   group of browsers without a server.
 */
import { encodeStateAsUpdate } from 'yjs'
import { StoreError } from '../../dynamo/core/errors.ts'
import { isFullyReplicated } from '../../dynamo/core/ring/full-replication.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { strandedError } from './gaps.ts'
import type { Manifest } from './manifest.ts'
import { inLikelyOrder, updatesOf, type LogRecord } from './log-items.ts'
import type { DocDependencies } from './dependencies.ts'
import type { Progress } from './progress.ts'
import type { Reader } from './reader.ts'
import { Rescue } from './rescue.ts'
import type { Saver } from './saver.ts'
import { isUpdate } from './updates.ts'

/**
 * The largest document that is saved whole as a precaution. Sending a larger one again at each
 * short outage would cost too much.
 */
const wholeBytesMax = 128 * 1024

interface Components {
  readonly reader: Reader
  readonly saver: Saver
  readonly manifest: Manifest
  readonly progress: Progress
}

export class Edits {
  readonly #dependencies: DocDependencies
  readonly #components: Components
  readonly #rescue: Rescue
  /**
   * Ends the subscription to the edits' sync state. It is set from an edit until all are on the
   * server.
   */
  #stopFollowing: (() => void) | undefined
  /**
   * Whether the key must be renewed to protect edits that cannot be sent. It is `'due'` until that
   * write, and `'done'` after it, so that not every keystroke renews the key.
   *
   * In a group of browsers it turns to `'seen'` when a member goes offline. Say that Ben has got
   * Ada's renewal, and then leaves. A delete that he makes now has seen the renewal, and supersedes
   * it. So her next edit needs another one.
   */
  #renewal: 'due' | 'done' | 'seen' = 'due'
  #wasCurrent = false

  constructor(dependencies: DocDependencies, components: Components) {
    this.#dependencies = dependencies
    this.#components = components
    this.#rescue = new Rescue(dependencies, () => {
      if (this.#buildsOnLostEdits) this.saveWhole()
    })
    const { peer, signal } = dependencies
    signal.addEventListener('abort', () => this.#stopFollowing?.())
    if (isFullyReplicated(peer.ring()))
      for (const name of ['connection:closed', 'member:suspect'] as const)
        peer.addEventListener(name, this.#memberLeft, { signal })
  }

  readonly #memberLeft = (): void => {
    if (this.#renewal === 'done') this.#renewal = 'seen'
  }

  get mayBeUnsent(): boolean {
    return this.#stopFollowing !== undefined
  }

  /**
   * True if the `Doc` has edits that the log has lost, so that no reader could apply a new edit on
   * top of them. The usual cause is a delete of the document. But it also happens offline: the tab
   * that runs the peer may show its edit to this tab, and crash before it has stored that edit.
   */
  get #buildsOnLostEdits(): boolean {
    const { failures } = this.#dependencies
    // An edit that is refused or has failed is missing from the log too. It does not count as lost,
    // because it is kept for a retry.
    const isStoring = (failures.of('refusal') ?? failures.of('saving')) === undefined
    return isStoring && this.#components.reader.hasLostEdits
  }

  /** True if the `Doc` has edits that were not saved, because the document was deleted. */
  get #hasWithheldEdits(): boolean {
    return this.#dependencies.failures.of('deleted') !== undefined
  }

  save(update: Uint8Array): void {
    const { saver, manifest, progress } = this.#components
    // This device has seen the delete, so the edit is not concurrent with it, and does not win.
    if (manifest.isDeleted) return void this.#dependencies.failures.raise('deleted', deletedError())
    if (this.#hasWithheldEdits || this.#buildsOnLostEdits) return this.saveWhole()
    if (this.#renewal === 'seen') this.#renewal = 'due'
    manifest.ensureListed()
    saver.add(update)
    // Usually the protection waits until the sync state says that the edit cannot be sent. Without
    // a server there is no such answer to wait for, and the user may close the page right after
    // this edit. So it is protected at once.
    if (this.#renewal === 'due' && progress.isPeerToPeer) this.#protectFromDelete()
    this.#follow()
  }

  saveWhole(): void {
    const { reader, saver, manifest } = this.#components
    reader.savedWhole()
    manifest.rewrite()
    saver.add(encodeStateAsUpdate(this.#dependencies.doc))
    this.#dependencies.failures.clear('deleted')
    this.#follow()
  }

  /**
   * Called when the app stops syncing this `Doc`, as when its editor closes. After that, nothing
   * could save the `Doc` whole if a delete arrived, so edits that no server has yet are protected
   * now. If the reader is not current, a delete may have happened unseen, so the key is renewed and
   * a small document is saved whole. If it is current and the document is still listed, the owners
   * have no delete so far, and only the key is renewed.
   */
  closing(): void {
    const { reader, saver, manifest, progress } = this.#components
    if (this.mayBeUnsent && manifest.isListed && progress.state !== 'on the server') {
      if (!reader.isCurrent) this.#protectFromDelete()
      else if (this.#renewal === 'due') manifest.rewriteUnlessDeleted()
    }
    saver.flush()
    this.#rescue.flush()
  }

  /** Resolves when `closing` has handed over all that it saves. */
  closed(): Promise<void> {
    return this.#rescue.idle()
  }

  /** Called when the reader has an update. */
  read(): void {
    const { isCurrent } = this.#components.reader
    const hasCaughtUp = isCurrent && !this.#wasCurrent
    this.#wasCurrent = isCurrent
    // Catching up with the owners ends an outage, so the next one needs a renewal of its own. That
    // does not hold without a server, where a device catches up only with its own disk.
    if (hasCaughtUp && !this.#components.progress.isPeerToPeer) this.#renewal = 'due'
    // Somebody else has brought the document back, so Ada's edits since its delete count after all.
    if (this.#hasWithheldEdits && this.#components.manifest.isListed) this.saveWhole()
    const hasStrandedEdits = this.#dependencies.failures.of('stranded edits') !== undefined
    if (hasCaughtUp || (isCurrent && hasStrandedEdits)) this.#repairOrReport()
    else if (this.mayBeUnsent && this.#components.manifest.isListed && this.#buildsOnLostEdits)
      this.#logHasLostEdits()
  }

  #logHasLostEdits(): void {
    const { reader, saver } = this.#components
    // The log has lost text that this `Doc` has, while some of its edits are unsent. There are
    // three cases:
    //
    // - An edit is not even stored yet. Whoever has deleted the document cannot have seen it, so
    //   the edit wins, and the document is saved whole.
    // - The reader is not current. No delete can have reached an offline device, so the text was
    //   lost by accident, such as another tab's crash, and the document is saved whole.
    // - Otherwise the deleter may have seen all edits, and then the delete must stand. A delete
    //   removes just the items that the deleter has seen. So `rescue.ts` waits until it has arrived
    //   in full, and saves the document whole only if an item remains, which is an unseen edit.
    if (saver.hasUnsaved || !reader.isCurrent) this.saveWhole()
    else this.#rescue.schedule(reader.editions)
  }

  /** Follows the edits' sync state after a save, until all of them are on the server. */
  #follow(): void {
    const { failures, signal } = this.#dependencies
    failures.clear('stranded edits')
    if (this.#stopFollowing !== undefined || signal.aborted) return
    // `subscribe` calls the listener once before it returns, and `progressed` must find
    // `mayBeUnsent` true by then. So the field first gets a placeholder.
    this.#stopFollowing = () => undefined
    this.#stopFollowing = this.#components.progress.subscribe(() => this.progressed())
  }

  /** Called when the edits' sync state may have changed. */
  progressed(): void {
    const { saver, progress } = this.#components
    if (!this.mayBeUnsent || this.#dependencies.signal.aborted) return
    if (progress.state === 'on the server' && !saver.hasUnsaved) {
      this.#stopFollowing?.()
      this.#stopFollowing = undefined
      this.#renewal = 'due'
    }
    // With full replication, a member who is away may delete the document at any time.
    const mayMeetDelete =
      this.mayBeUnsent && progress.state === 'saved here' && progress.isPeerToPeer
    if (progress.state === 'waiting for the network' || mayMeetDelete) this.#protectFromDelete()
  }

  /** Protects edits that cannot be sent, because the document may be deleted before they arrive. */
  #protectFromDelete(): void {
    const { reader, saver, manifest } = this.#components
    if (this.#renewal !== 'due' || !reader.isLoaded || !manifest.isListed) return
    this.#renewal = 'done'
    manifest.rewrite()
    const whole = encodeStateAsUpdate(this.#dependencies.doc)
    if (whole.length > wholeBytesMax) return
    reader.savedWhole()
    const earlier = this.#earlierCopy()
    if (earlier === undefined) saver.add(whole)
    else void saver.put({ key: earlier.key, context: earlier.context, value: whole })
  }

  /**
   * Returns the log item that a copy of the whole document may overwrite: the largest one that this
   * device has written in an earlier visit. The `Doc` has all edits of that item, so none is lost.
   * Copies would pile up otherwise, because each visit saves one, and may be offline or too short
   * for a compaction. An overwrite is atomic, unlike a put and a delete.
   */
  #earlierCopy(): RangeEntry | undefined {
    // A document gets a new random `writer` each time that it is opened. So another `writer` on
    // this device is an earlier visit, or another tab that has the document open. Only a record
    // with a single part can be replaced by one write.
    const { edition, writer } = this.#dependencies.items
    return this.#components.reader.records
      .filter(({ name }) => name?.edition === edition && name.writer !== writer && name.parts === 1)
      .filter(record => this.#isOfThisDevice(record))
      .toSorted((a, b) => b.bytes - a.bytes)[0]?.entries[0]
  }

  #isOfThisDevice({ entries }: LogRecord): boolean {
    const { replicaId } = this.#dependencies.peer
    return entries.some(({ siblings }) =>
      siblings.some(sibling => sibling.writerReplica === replicaId)
    )
  }

  /**
   * Looks for *stranded* edits: those of this device that build on deleted text. If the `Doc` still
   * has that text, it is saved whole. Otherwise the app is told.
   */
  #repairOrReport(): void {
    const { reader, manifest } = this.#components
    const { doc, failures } = this.#dependencies
    // A record of generation 0 holds edits, and any other a snapshot.
    const isOwn = (record: LogRecord): boolean =>
      record.name?.generation === 0 && this.#isOfThisDevice(record)
    // Yjs keeps an update in `pendingStructs` while the edits on which it builds are missing.
    const isDocWhole = doc.store.pendingStructs === null
    // The search below rebuilds the whole document, so it runs only if something hints at a gap.
    // `uncounted` are the records of a deleted document that are still in the log.
    const mayHaveGap = !isDocWhole || reader.hasLostEdits || reader.uncounted.some(isOwn)
    const readable = mayHaveGap
      ? [...reader.records, ...reader.uncounted.filter(record => updatesOf(record).every(isUpdate))]
      : []
    const ownRecords = inLikelyOrder(readable.filter(isOwn))
    const error =
      ownRecords.length === 0 || failures.of('refusal') !== undefined
        ? undefined
        : strandedError(ownRecords, [
            ...reader.keyValues,
            ...inLikelyOrder(readable).flatMap(updatesOf)
          ])
    // Stranded edits can be repaired only if the `Doc` has no gap itself, and still has text that
    // the log has lost.
    if (error === undefined) failures.clear('stranded edits')
    else if (isDocWhole && manifest.isListed && reader.hasLostEdits) this.saveWhole()
    else failures.raise('stranded edits', error)
  }
}

function deletedError(): StoreError {
  return new StoreError(
    'ERR_DELETED',
    'The document was deleted, so this edit is not saved. Call restore() to save all of it again.',
    { outcome: 'none' }
  )
}
