/**
 * Meters a request from its arrival (`begin`) to its answer (`finish`), against two limits. Its
 * traffic counts against the hourly limits of its IP address (`gate.ts`). The bytes that it holds
 * in memory count against that address's fair share (`fair-shares.ts`). A method throws a refusal
 * when the request exceeds a limit.
 *
 * The routes for edits and the routes for files each have a meter of their own, so that Ada's large
 * photos cannot starve Ben's edit.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Answer } from '../transport/answers.ts'
import type { Caller, Transfer } from '../transport/transfer.ts'
import { FairShares } from './fair-shares.ts'
import type { Gate } from './gate.ts'

/** Serving a request and verifying a signature take CPU time, which is charged as extra traffic. */
export const costBytes = { request: 4096, signature: 12_288 } as const
/** An estimate of the memory that the objects of a request, and of each chunk of its body, take. */
export const overheadBytes = { request: 8192, chunk: 256 } as const

type Direction = 'received' | 'sent'

export class RequestMeter<Reason extends string> {
  readonly traffic: Counts<Direction> = new Counts()
  readonly refusals: Counts<Reason> = new Counts()
  readonly shares: FairShares
  readonly #gate: Gate
  readonly #report: (failure: unknown) => void

  /** `report` gets the failures that the operator must know of. */
  constructor(gate: Gate, report: (failure: unknown) => void) {
    this.shares = new FairShares(gate.addressRequestsMax)
    this.#gate = gate
    this.#report = report
  }

  /** Checks the origin of a new request, and counts the request until `finish` has answered it. */
  begin(transfer: Transfer): void {
    this.#gate.checkOrigin(transfer.headers.origin)
    this.#gate.charge(transfer.address, costBytes.request)
    this.#enter(transfer)
  }

  /** Reads the body. Throws the result of `tooLarge` as soon as the body exceeds `bytesMax`. */
  receive(transfer: Transfer, bytesMax: number, tooLarge: () => StoreError): Promise<Uint8Array> {
    return transfer.receive((chunkBytes, sumBytes) => {
      if (sumBytes > bytesMax) throw tooLarge()
      this.countTraffic(transfer, 'received', chunkBytes)
      this.shares.hold(transfer, chunkBytes + overheadBytes.chunk)
    })
  }

  /** Counts the body of an answer as traffic, and as memory until it has been sent. */
  countAnswer(transfer: Transfer, answer: Answer): void {
    const bytes = answer.body?.length ?? 0
    this.countTraffic(transfer, 'sent', bytes)
    this.shares.hold(transfer, bytes)
  }

  /** Stops counting the memory of a streamed answer's chunk, once that chunk has been sent. */
  releaseChunk(transfer: Transfer): void {
    // Leaving frees all that the request holds, and entering again counts only its overhead.
    this.shares.leave(transfer)
    this.#enter(transfer)
  }

  /** Sends the answer, drains the rest of a refused body, and frees the request's share. */
  async finish(transfer: Transfer, answer: Answer): Promise<void> {
    await Promise.all([
      transfer.linger(bytes => this.countTraffic(transfer, 'received', bytes)),
      transfer.answer(answer).finally(() => this.shares.leave(transfer))
    ])
  }

  countTraffic({ address }: Caller, direction: Direction, bytes: number): void {
    this.#gate.charge(address, bytes)
    this.traffic.add(direction, bytes)
  }

  /**
   * Counts a refusal and returns its reason. The operator is told if the relay is at fault. That is
   * so if the refusal wraps an underlying error as its `cause`, or if a newer relay process has
   * taken over the storage (`'superseded'`).
   */
  countRefusal(refusal: StoreError): Reason {
    const reason = refusal.details['reason'] as Reason
    const isRelayAtFault = refusal.cause !== undefined || reason === 'superseded'
    if (isRelayAtFault) this.#report(refusal.cause ?? refusal)
    this.refusals.add(reason, 1)
    return reason
  }

  #enter(transfer: Transfer): void {
    transfer.signal.throwIfAborted()
    this.shares.enter(transfer)
    this.shares.hold(transfer, overheadBytes.request)
  }
}
