/**
 * What an edit is made to.
 *
 * An edit of a stale copy undoes what others did meanwhile, and an edit that waits for the network is lost by a reload. So a device edits
 * its view at once if that is current, or if it knows that it is offline. Otherwise it asks the owners, for as long as they can be
 * expected to answer.
 */
import { emptyRecord } from '../../core/versions/record.ts'
import { aborted } from '../engine/calls.ts'
import type { Run } from '../engine/run.ts'
import { mustBeMet, type CheckedRequestOptions } from '../input/options.ts'
import type { LocalView } from '../local/local-view.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { Reading, Reads } from './reads.ts'

/** Whether an edit waits for a connection that is on its way: always, only for a key that the device knows, or not even for a read. */
export type Patience = 'always' | 'if-known' | 'never'

export class EditBasis {
  readonly #run: Run
  readonly #reads: Reads
  readonly #view: LocalView
  readonly #outbox: Outbox

  constructor(run: Run, reads: Reads, view: LocalView, outbox: Outbox) {
    this.#run = run
    this.#reads = reads
    this.#view = view
    this.#outbox = outbox
  }

  read(key: Uint8Array, request: CheckedRequestOptions, patience: Patience): Promise<Reading> {
    const isDirect = !this.#outbox.takes(key, request) || mustBeMet(request, 'r')
    return isDirect ? this.#reads.read(key, request) : this.#onDevice(key, request, patience)
  }

  async #onDevice(key: Uint8Array, request: CheckedRequestOptions, patience: Patience): Promise<Reading> {
    const { connectivity, tickets } = this.#run
    const { signal } = request
    const isDecided = (): boolean => connectivity.isReaching || connectivity.isOffline
    tickets?.mustGrant('read', key)
    if (!isDecided() && patience !== 'never' && (patience === 'always' || (await this.#view.find(key)) !== undefined))
      await connectivity.when(isDecided, signal)
    if (signal?.aborted === true) throw aborted(undefined, signal)
    // An edit that the calling tab has made already is on the screen, so it must reach the disk whatever the link does.
    const isFresh = patience === 'never' || this.#view.isCurrent(key) || this.#outbox.isBeingEdited(key)
    const answer = connectivity.isReaching && !isFresh ? await this.#ask(key, request) : undefined
    if (answer !== undefined) return answer
    const reading = await this.#local(key, request)
    // An owner whose own word is enough can tell that a key is absent, also offline.
    return reading.status === 'ok' || patience !== 'always' || connectivity.isOnline ? reading : this.#reads.read(key, request)
  }

  /** `undefined` if the link turns out to be silent. A read would wait on for a late reply. */
  async #ask(key: Uint8Array, request: CheckedRequestOptions): Promise<Reading | undefined> {
    const { connectivity } = this.#run
    const silent = Promise.withResolvers<undefined>()
    const unsubscribe = connectivity.onChange(() => (connectivity.isOffline ? silent.resolve(undefined) : undefined))
    try {
      return await Promise.race([this.#reads.read(key, request), silent.promise])
    } finally {
      unsubscribe()
    }
  }

  async #local(key: Uint8Array, { r }: CheckedRequestOptions): Promise<Reading> {
    const found = await this.#view.find(key)
    const { record = emptyRecord, confirmed = emptyRecord, isCurrent = false } = found ?? {}
    const [status, n] = [found === undefined ? 'quorum' : 'ok', this.#run.protocol.owners(key).length] as const
    return { kind: 'get', status, record, confirmed, from: isCurrent ? 'owners' : 'kept', replied: [], r: Math.min(r, Math.max(n, 1)), n }
  }
}
