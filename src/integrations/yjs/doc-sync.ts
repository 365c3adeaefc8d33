/**
 * The sync of one Yjs document, behind `syncDoc`. A document is stored in two places. Its *log* is
 * a list of *records*, which hold its updates. Its *key* has the *manifest*, which says that the
 * document exists, and which records of the log belong to it. This class wires the components
 * together, and publishes their status. `README.md` has the design.
 *
 * Inbound, `Reader` watches both, and applies the stored updates to the `Doc`. Outbound, `Edits`
 * decides what to store for an edit, `Saver` writes that to the log, and `Manifest` writes the key.
 * `Progress` tells whether those writes have reached a server, and `Refusals` handles those that
 * the owners refuse. `Compactor` keeps the log short. Each component reports its errors to
 * `Failures`.
 *
 * To save the document *whole* is to store the `Doc`'s entire state as one update, which needs no
 * earlier record.
 */
import type { Doc, Transaction } from 'yjs'
import { equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { logOf } from '../../dynamo/core/log-name.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { KeyInput } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { live, type Live } from '../../store/support/live.ts'
import { shareAwareness } from './awareness.ts'
import { cleanUpsOf } from './clean-ups.ts'
import { Compactor } from './compactor.ts'
import { DocPart } from './doc-part.ts'
import { Edits } from './edits.ts'
import { Failures, hasCode } from './failures.ts'
import { groupArrival } from './group-arrival.ts'
import { Manifest } from './manifest.ts'
import { ItemMaker } from './log-items.ts'
import type { DocDependencies } from './dependencies.ts'
import { Progress } from './progress.ts'
import { Reader } from './reader.ts'
import { Refusals } from './refusals.ts'
import { Saver } from './saver.ts'
import type { DocEnvironment } from './environment.ts'
import type { DocOptions, DocStatus, SyncedDoc } from './synced-doc.ts'
import { merged } from './updates.ts'

export class DocSync implements SyncedDoc {
  readonly loaded: Promise<void>
  readonly status: Live<DocStatus>
  readonly #dependencies: DocDependencies
  readonly #stopped = new AbortController()
  readonly #progress: Progress
  readonly #reader: Reader
  readonly #saver: Saver
  readonly #manifest: Manifest
  readonly #edits: Edits
  readonly #compactor: Compactor
  readonly #refusals: Refusals
  /** Registers the document's unsaved edits with the peer, as work that a sign-out would lose. */
  #part: DocPart | undefined
  readonly #cleanUps: WeakSet<Transaction>
  /**
   * Yjs changes a `Doc` by itself at times, to clean up after remote updates (`clean-ups.ts`).
   * Those updates wait here for the user's first edit, because a user who only reads may have no
   * permission to save them. It is `undefined` after that edit.
   */
  #deferredCleanUps: Uint8Array[] | undefined = []
  /** What the callers of `caughtUp` wait for. */
  #catchingUp: PromiseWithResolvers<void> | undefined
  /** True while the document waits for the group's data to arrive on this device. */
  #awaitsGroup = false
  #status: DocStatus | undefined
  #setStatus: ((status: DocStatus) => void) | undefined

  constructor(
    peer: Peer,
    keyInput: KeyInput,
    doc: Doc,
    { onError, awareness, waitForGroup }: DocOptions,
    environment: DocEnvironment
  ) {
    const key = keyBytes(keyInput)
    const stopReason = peer.stopped().snapshot()
    if (stopReason !== undefined) throw stopReason
    const log = logOf(key)
    const dependencies: DocDependencies = {
      peer,
      key,
      log,
      isOwnKey: other => equalBytes(other, key) || equalBytes(partsOf(other)?.[0] ?? key, log),
      doc,
      items: new ItemMaker(environment),
      failures: new Failures(onError, this.#publishStatus),
      environment,
      signal: this.#stopped.signal
    }
    const loaded = Promise.withResolvers<void>()
    this.#dependencies = dependencies
    this.#cleanUps = cleanUpsOf(doc, dependencies.signal)
    const progress = new Progress(dependencies)
    this.#progress = progress
    this.loaded = loaded.promise
    // An application need not await `loaded`, since `onError` gets its error too.
    this.loaded.catch(() => undefined)
    dependencies.signal.addEventListener('abort', peer.stopped().subscribe(this.#onPeerStopped))
    dependencies.signal.addEventListener('abort', () => this.#settleCaughtUp(this.#endedError()))

    // The inbound side also settles `loaded` and `caughtUp`.
    const reader: Reader = new Reader(dependencies, {
      changed: () => {
        this.#onRead()
        if (reader.isLoaded) loaded.resolve()
      },
      refused: error => {
        loaded.reject(error)
        this.#settleCaughtUp(error)
      },
      ended: () => {
        loaded.resolve()
        this.#stopped.abort()
      }
    })
    this.#reader = reader

    // The outbound components call each other. So some of these callbacks use a component that is
    // only made further down, such as `#refusals`.
    const saver = new Saver(dependencies, {
      isOffline: () => progress.state === 'waiting for the network',
      contextOf: (item, requestId) => reader.contextOf(item, requestId),
      ended: error => this.#saveEnded(error)
    })
    this.#saver = saver
    const manifest = new Manifest(dependencies, reader, saver)
    this.#manifest = manifest
    this.#edits = new Edits(dependencies, { reader, saver, manifest, progress })
    this.#compactor = new Compactor(dependencies, reader, {
      mayCompact: () => reader.isCurrent && manifest.isListed,
      freedSpace: () => {
        this.#refusals.retry('ERR_LIST_FULL')
        saver.retry()
      }
    })
    this.#refusals = new Refusals(dependencies, {
      hasApplied: name => reader.hasApplied(name),
      saveWhole: () => this.#edits.saveWhole(),
      keyIsRefused: () => manifest.refused(),
      // `true` tells the compactor that the log is full.
      logIsFull: () => this.#compactor.wrote(true)
    })
    this.#part = new DocPart(dependencies, saver, () => this.#end())

    const isInGroup = peer.status().relays !== undefined
    if (waitForGroup ?? isInGroup) void this.#awaitGroup(waitForGroup === true)
    this.status = this.#liveStatus()
    if (awareness !== undefined) shareAwareness(dependencies, awareness)
    doc.on('update', this.#onDocUpdate)
    doc.on('destroy', this.#onDocDestroyed)
    // The `Doc` had content before this sync began, which no `update` event will bring.
    if (doc.store.clients.size > 0) {
      this.#deferredCleanUps = undefined
      this.#edits.saveWhole()
      this.#publishStatus()
    }
  }

  readonly caughtUp = async (): Promise<void> => {
    if (this.#dependencies.signal.aborted) throw this.#endedError()
    if (!this.#isCaughtUp) await (this.#catchingUp ??= Promise.withResolvers()).promise
  }

  readonly saved = async (): Promise<void> => {
    await this.#saver.saved()
    await this.#manifest.idle()
    if (this.#edits.mayBeUnsent) await this.#progress.answered()
    const refusal = this.#refusals.error ?? this.#dependencies.failures.of('deleted')
    if (refusal !== undefined) throw refusal
  }

  readonly restore = async (): Promise<void> => {
    if (this.#dependencies.signal.aborted) throw this.#endedError()
    if (this.#manifest.isDeleted) this.#edits.saveWhole()
    this.#publishStatus()
    await this.saved()
  }

  readonly stop = async (): Promise<void> => {
    if (!this.#dependencies.signal.aborted) this.#edits.closing()
    this.#end()
    await this.#edits.closed()
    await this.saved()
    await this.#compactor.idle()
  }

  get #isCaughtUp(): boolean {
    return this.#reader.isCurrent && !this.#awaitsGroup
  }

  async #awaitGroup(needsFirstSync: boolean): Promise<void> {
    this.#awaitsGroup = true
    await groupArrival(this.#dependencies, this.#reader, needsFirstSync)
    this.#awaitsGroup = false
    if (this.#isCaughtUp) this.#settleCaughtUp(undefined)
    this.#publishStatus()
  }

  #end(): void {
    const { doc } = this.#dependencies
    doc.off('update', this.#onDocUpdate)
    doc.off('destroy', this.#onDocDestroyed)
    this.#stopped.abort()
    this.#publishStatus()
  }

  readonly #onPeerStopped = (reason: StoreError | undefined): void => {
    if (reason === undefined) return
    // A peer that the app has ended by `stop()` or `leave()` has not failed, so only the status
    // shows it. Any other end is reported as an error. So is an end at which the peer's data was
    // wiped, which has the same code `ERR_CLOSED`, but with `isForgotten`.
    const isFailure = reason.code !== 'ERR_CLOSED' || reason.details['isForgotten'] === true
    if (isFailure) this.#dependencies.failures.report(reason)
    this.#stopped.abort()
    this.#publishStatus()
  }

  readonly #onDocDestroyed = (): void => void this.stop().catch(() => undefined)

  /** Saves an update of the `Doc`, unless the reader has just applied it from the store. */
  readonly #onDocUpdate = (
    update: Uint8Array,
    origin: unknown,
    _doc: Doc,
    transaction: Transaction
  ): void => {
    if (origin === this.#reader) return
    const deferred = this.#deferredCleanUps
    if (deferred !== undefined && this.#cleanUps.has(transaction)) {
      deferred.push(update)
      return
    }
    this.#deferredCleanUps = undefined
    this.#edits.save(merged([...(deferred ?? []), update]))
    this.#publishStatus()
  }

  /** Called when the reader has shown a change of the key or of the log. */
  #onRead(): void {
    this.#manifest.changed()
    this.#edits.read()
    this.#compactor.consider()
    if (this.#isCaughtUp) this.#settleCaughtUp(undefined)
    this.#publishStatus()
  }

  #settleCaughtUp(error: StoreError | undefined): void {
    if (error === undefined) this.#catchingUp?.resolve()
    else this.#catchingUp?.reject(error)
    this.#catchingUp = undefined
  }

  #endedError(): StoreError {
    const message = 'The sync of this document has ended. Call syncDoc again to follow it.'
    return this.#dependencies.peer.stopped().snapshot() ?? new StoreError('ERR_CLOSED', message)
  }

  #saveEnded(error: unknown): void {
    this.#edits.progressed()
    // After a failed compaction, the next successful write allows another attempt, so the old error
    // no longer applies.
    if (error === undefined) this.#dependencies.failures.clear('compacting')
    const isLogFull = hasCode(error, 'ERR_LIST_FULL')
    if (error === undefined || isLogFull) this.#compactor.wrote(isLogFull)
    this.#publishStatus()
  }

  #liveStatus(): Live<DocStatus> {
    const { subscribe } = live(this.#currentStatus(), (set, signal) => {
      this.#setStatus = set
      const unsubscribe = this.#progress.subscribe(this.#publishStatus)
      signal.addEventListener('abort', () => {
        this.#setStatus = undefined
        unsubscribe()
      })
    })
    return { subscribe, snapshot: () => this.#currentStatus() }
  }

  readonly #publishStatus = (): void => {
    this.#part?.changed()
    this.#setStatus?.(this.#currentStatus())
  }

  #stateOfEdits(): DocStatus['sync'] {
    return this.#saver.hasUnsaved ? 'saving' : this.#progress.state
  }

  #currentStatus(): DocStatus {
    const { peer, failures, signal } = this.#dependencies
    const previous = this.#status
    const error = peer.stopped().snapshot() ?? failures.error
    const status: DocStatus = {
      isLoaded: this.#reader.isLoaded,
      isCaughtUp: this.#isCaughtUp && !signal.aborted,
      isDeleted: this.#manifest.isDeleted,
      sync: error ? 'refused' : this.#stateOfEdits(),
      error
    }
    // An unchanged status stays the same object, so that React does not render again.
    this.#status = previous !== undefined && isSameStatus(previous, status) ? previous : status
    return this.#status
  }
}

const isSameStatus = (previous: DocStatus, next: DocStatus): boolean =>
  Object.entries(next).every(([name, value]) => Reflect.get(previous, name) === value)
