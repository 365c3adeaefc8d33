/**
 * The sync of one document. It connects the `Doc` to a reader, a saver and a compactor, and says
 * how they are doing.
 */
import { encodeStateAsUpdate, type Doc, type Transaction } from 'yjs'
import { logOf } from '../../core/document-log.ts'
import type { StoreError } from '../../core/errors.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { keyBytes } from '../../support/key-input.ts'
import { live, type Live } from '../../support/live.ts'
import { shareAwareness } from './awareness.ts'
import { cleanUpsOf } from './clean-ups.ts'
import { Compactor } from './compactor.ts'
import { Failures, hasCode } from './failures.ts'
import { ItemMaker } from './log-items.ts'
import type { DocParts } from './parts.ts'
import { Reader } from './reader.ts'
import { Refusals } from './refusals.ts'
import { Saver } from './saver.ts'
import type { Surroundings } from './surroundings.ts'
import type { DocOptions, DocStatus, SyncedDoc } from './synced-doc.ts'
import { emptyUpdate, merged } from './updates.ts'

export class DocSync implements SyncedDoc {
  readonly loaded: Promise<void>
  readonly status: Live<DocStatus>
  readonly #parts: DocParts
  readonly #stopped = new AbortController()
  readonly #writes: Live<SyncState>
  readonly #reader: Reader
  readonly #saver: Saver
  readonly #compactor: Compactor
  readonly #cleanUps: WeakSet<Transaction>
  /**
   * Clean-ups wait here for the first edit, because a mere reader may have no grant to save them.
   * `undefined` after that edit.
   */
  #heldBack: Uint8Array[] | undefined = []
  /** Resolves when the key has a value. */
  #listed: Promise<void> | undefined
  /**
   * The document was deleted while it was open. A further edit would build on what is gone, so it
   * is saved with the whole `Doc`.
   */
  #isDeleted = false
  #status: DocStatus | undefined
  #show: ((status: DocStatus) => void) | undefined

  constructor(
    peer: Peer,
    given: KeyInput,
    doc: Doc,
    { onError, awareness }: DocOptions,
    surroundings: Surroundings
  ) {
    const key = keyBytes(given)
    const stopReason = peer.stopped().snapshot()
    if (stopReason !== undefined) throw stopReason
    const failures = new Failures(onError, this.#changed)
    const items = new ItemMaker(surroundings)
    const parts = {
      peer,
      key,
      log: logOf(key),
      doc,
      items,
      failures,
      surroundings,
      signal: this.#stopped.signal
    }
    const loaded = Promise.withResolvers<void>()
    this.#parts = parts
    this.#cleanUps = cleanUpsOf(doc, parts.signal)
    this.#writes = peer.sync({ list: parts.log })
    this.loaded = loaded.promise
    // An application need not wait for it, since `onError` is told too.
    this.loaded.catch(() => undefined)
    parts.signal.addEventListener('abort', peer.stopped().subscribe(this.#peerStopped))
    this.#reader = new Reader(parts, {
      changed: () => this.#compactor.consider(),
      loaded: () => {
        loaded.resolve()
        this.#changed()
      },
      emptied: () => {
        this.#isDeleted = true
        this.#listed = undefined
      },
      refused: loaded.reject,
      ended: () => {
        loaded.resolve()
        this.#stopped.abort()
      }
    })
    this.#saver = new Saver(parts, {
      state: this.#writes.snapshot,
      ended: error => this.#saveEnded(error)
    })
    this.#compactor = new Compactor(parts, this.#reader, () => {
      refusals.madeRoom()
      this.#saver.save()
    })
    const refusals: Refusals = new Refusals(parts, {
      hasMet: name => this.#reader.hasMet(name),
      saveWhole: () => this.#save(encodeStateAsUpdate(doc)),
      logIsFull: () => this.#compactor.wrote(true)
    })
    this.status = this.#liveStatus()
    if (awareness !== undefined) shareAwareness(parts, awareness)
    doc.on('update', this.#edited)
    doc.on('destroy', this.#destroyed)
    if (doc.store.clients.size > 0) this.#save(encodeStateAsUpdate(doc))
  }

  readonly saved = async (): Promise<void> => {
    const { failures } = this.#parts
    await this.#saver.saved()
    if (failures.of('listing') !== undefined) this.#list()
    await this.#listed
    const refusal = failures.of('refusal')
    if (refusal !== undefined) throw refusal
  }

  readonly stop = async (): Promise<void> => {
    const { doc } = this.#parts
    doc.off('update', this.#edited)
    doc.off('destroy', this.#destroyed)
    this.#stopped.abort()
    await this.saved()
    await this.#compactor.idle()
  }

  readonly #peerStopped = (reason: StoreError | undefined): void => {
    if (reason === undefined) return
    // `stop()` and `leave()` are no failures. The status says it all the same.
    if (reason.code !== 'ERR_CLOSED' || reason.details['isForgotten'] === true)
      this.#parts.failures.tell(reason)
    this.#changed()
    this.#stopped.abort()
  }

  readonly #destroyed = (): void => void this.stop().catch(() => undefined)

  readonly #edited = (
    update: Uint8Array,
    origin: unknown,
    _doc: Doc,
    transaction: Transaction
  ): void => {
    if (origin === this.#reader) return
    if (this.#heldBack !== undefined && this.#cleanUps.has(transaction)) this.#heldBack.push(update)
    else this.#save(update)
  }

  #save(update: Uint8Array): void {
    const saved = this.#isDeleted
      ? encodeStateAsUpdate(this.#parts.doc)
      : merged([...(this.#heldBack ?? []), update])
    this.#heldBack = undefined
    this.#isDeleted = false
    this.#saver.add(saved)
    this.#list()
    this.#changed()
  }

  #saveEnded(error: unknown): void {
    const { failures } = this.#parts
    if (error === undefined) failures.passed('compacting')
    if (error === undefined && failures.of('listing') !== undefined) this.#list()
    if (error === undefined || hasCode(error, 'ERR_LIST_FULL'))
      this.#compactor.wrote(error !== undefined)
    this.#changed()
  }

  /**
   * Gives the key of a new document an empty update, so that `range` and `keys` find the document.
   * It has no context, so it replaces nothing.
   */
  #list(): void {
    const { peer, key, failures } = this.#parts
    const list = async (): Promise<void> => {
      if (this.#reader.keyValues.length > 0) return
      const found = await peer
        .get(key)
        .catch((error: unknown) =>
          hasCode(error, 'ERR_NOT_KNOWN_YET') ? undefined : Promise.reject(error as Error)
        )
      if (found === undefined || found.values.length === 0) await peer.put(key, null, emptyUpdate)
    }
    this.#listed ??= list().then(
      () => failures.passed('listing'),
      (error: unknown) => {
        // So many others have done the same.
        if (hasCode(error, 'ERR_TOO_MANY_SIBLINGS')) return
        this.#listed = undefined
        failures.began('listing', error)
      }
    )
  }

  #liveStatus(): Live<DocStatus> {
    const { subscribe } = live(this.#currentStatus(), (set, signal) => {
      this.#show = set
      const unsubscribe = this.#writes.subscribe(this.#changed)
      signal.addEventListener('abort', () => {
        this.#show = undefined
        unsubscribe()
      })
    })
    return { subscribe, snapshot: () => this.#currentStatus() }
  }

  readonly #changed = (): void => this.#show?.(this.#currentStatus())

  #currentStatus(): DocStatus {
    const [{ peer, failures }, { isLoaded }, known] = [this.#parts, this.#reader, this.#status]
    const error = peer.stopped().snapshot() ?? failures.error
    const sync =
      error !== undefined ? 'refused' : this.#saver.hasUnsaved ? 'saving' : this.#writes.snapshot()
    const isSame = known?.sync === sync && known.error === error && known.isLoaded === isLoaded
    return (this.#status = isSame ? known : { isLoaded, sync, error })
  }
}
