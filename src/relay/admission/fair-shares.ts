/**
 * Shares the relay's memory, and its calls to the storage, fairly among the client addresses that
 * have requests under way. One such request is a *transfer*.
 *
 * An upload is charged only for the bytes that have arrived. When memory runs out, the address that
 * holds the most loses its largest transfer (longest queue drop). Say that Ben begins many large
 * uploads and never finishes them, until they fill the memory. When Ada's small upload arrives, one
 * of Ben's is aborted, and hers goes through. So slow clients cannot keep others out.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import { Semaphore } from '../../store/support/semaphore.ts'
import { httpRefusal } from '../transport/answers.ts'

/** A request under way, by HTTP or on a socket. */
export interface SharedTransfer {
  readonly address: string
  readonly signal: AbortSignal
  abort(refusal: StoreError): void
}

const heldBytesMax = 32 * 2 ** 20
/**
 * The storage calls that one address may have under way. Calls to the storage, which is a bucket,
 * are served first come, first served. Without this limit, one address could fill that queue, and
 * all others would wait behind it.
 */
const storageCallsOfAddressMax = 4
/**
 * A storage call counts against `storageCallsOfAddressMax` by its size: one that holds 3 MiB counts
 * as three calls. So one address cannot tie up all the memory in calls that wait for the storage.
 */
const storageCallBytes = 2 ** 20

/** What one address is using. */
interface Share {
  readonly bytesByTransfer: Map<SharedTransfer, number>
  readonly storageCalls: Semaphore
  heldBytes: number
}

export class FairShares {
  readonly #addressRequestsMax: number
  readonly #shares = new Map<string, Share>()
  /**
   * The transfers that wait for the bucket. Such a call cannot be cancelled, so dropping its
   * transfer would free no memory.
   */
  readonly #inStorage = new Set<SharedTransfer>()
  #heldBytes = 0

  constructor(addressRequestsMax: number) {
    this.#addressRequestsMax = addressRequestsMax
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Starts counting a transfer. Throws a refusal if its address has too many under way. */
  enter(transfer: SharedTransfer): void {
    const share = this.#shares.get(transfer.address) ?? {
      bytesByTransfer: new Map<SharedTransfer, number>(),
      storageCalls: new Semaphore(storageCallsOfAddressMax),
      heldBytes: 0
    }
    if (share.bytesByTransfer.size >= this.#addressRequestsMax)
      throw httpRefusal(
        'addressConnectionsMax',
        `The relay is at its limit of ${this.#addressRequestsMax} requests at once from one address. Try later, or ask its operator to raise addressConnectionsMax.`
      )
    share.bytesByTransfer.set(transfer, 0)
    this.#shares.set(transfer.address, share)
  }

  /**
   * Charges more bytes to a transfer, until it leaves. If memory is then over its limit, transfers
   * are aborted until it fits. Throws a refusal if this transfer is one of them.
   */
  hold(transfer: SharedTransfer, bytes: number): void {
    const share = this.#shareOf(transfer)
    share.bytesByTransfer.set(transfer, (share.bytesByTransfer.get(transfer) ?? 0) + bytes)
    share.heldBytes += bytes
    this.#heldBytes += bytes
    while (this.#heldBytes > heldBytesMax) {
      const dropped = this.#largest() ?? transfer
      this.leave(dropped)
      dropped.abort(httpRefusal('busy', 'The relay has too many transfers at once. Try later.'))
      transfer.signal.throwIfAborted()
    }
  }

  /**
   * Runs a call to the storage under the semaphore of the transfer's address. `bytes` is the memory
   * that the call will read into, which is counted before the call begins.
   */
  async useStorage<Result>(
    transfer: SharedTransfer,
    bytes: number,
    call: () => Promise<Result>
  ): Promise<Result> {
    const { storageCalls, bytesByTransfer } = this.#shareOf(transfer)
    const weight = Math.ceil((bytes + (bytesByTransfer.get(transfer) ?? 0)) / storageCallBytes)
    const release = await storageCalls.acquire({ weight, signal: transfer.signal })
    try {
      this.hold(transfer, bytes)
      this.#inStorage.add(transfer)
      return await call()
    } finally {
      this.#inStorage.delete(transfer)
      release()
    }
  }

  leave(transfer: SharedTransfer): void {
    const share = this.#shares.get(transfer.address)
    const bytes = share?.bytesByTransfer.get(transfer)
    if (share === undefined || bytes === undefined) return
    share.bytesByTransfer.delete(transfer)
    share.heldBytes -= bytes
    this.#heldBytes -= bytes
    if (share.bytesByTransfer.size === 0) this.#shares.delete(transfer.address)
  }

  #shareOf(transfer: SharedTransfer): Share {
    transfer.signal.throwIfAborted()
    const share = this.#shares.get(transfer.address)
    if (share === undefined) throw new Error('The transfer has not entered.')
    return share
  }

  /** Chooses the transfer to drop: the largest transfer of the address that holds the most. */
  #largest(): SharedTransfer | undefined {
    for (const share of [...this.#shares.values()].sort((a, b) => b.heldBytes - a.heldBytes)) {
      const droppable = [...share.bytesByTransfer].filter(
        ([transfer]) => !this.#inStorage.has(transfer)
      )
      const [largest] = droppable.sort(([, a], [, b]) => b - a)
      if (largest !== undefined) return largest[0]
    }
    return undefined
  }
}
