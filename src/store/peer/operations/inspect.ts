/**
 * The RPC by which `dynamesh top`, `repair` and `browse` query a member.
 * `dynamo/protocol/inspection/inspector.ts` serves it.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { spawn } from '../../../dynamo/protocol/machine/task.ts'
import type { MessageOf } from '../../../dynamo/protocol/wire/messages.ts'
import { aborted } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import { within } from '../../support/wait.ts'

/** How long the member may work on one request. The RPC's timeout adds the round trip to this. */
const workMs = 15_000
const pauseMs = 500
const attemptsMax = 3

type Question = Pick<MessageOf<'inspect'>, 'task'> &
  Partial<Pick<MessageOf<'inspect'>, 'after' | 'owners' | 'partitions'>>

/**
 * The reply of a member, or `undefined` if it does not serve the request. Throws `ERR_ABORTED` and
 * `ERR_FORBIDDEN`.
 */
export async function inspect(
  dependencies: Run,
  to: PeerId,
  question: Question,
  signal: AbortSignal
): Promise<MessageOf<'inspected'> | undefined> {
  const { driver, ringPeer } = dependencies
  // Members drop a client's request without a reply, so a client would only see a timeout.
  if (ringPeer.gate.isClient)
    throw new StoreError(
      'ERR_FORBIDDEN',
      'top and repair need a ticket with the role operator or replica.'
    )
  const request = (id: number): MessageOf<'inspect'> => ({
    type: 'inspect',
    id,
    after: new Uint8Array(),
    owners: [],
    partitions: [],
    ...question
  })
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    // The RPC has its own timeout, but that timer never fires if this peer stops meanwhile. So
    // there is a longer timeout around it, which gives `undefined`. If the RPC fails, `reply` is a
    // string with the reason, such as `'silent'` for a member that has not answered.
    const reply = await unlessAborted<MessageOf<'inspected'> | string>(
      dependencies,
      4 * workMs,
      signal,
      done => driver.step(() => spawn(ringPeer.rpc.call(to, request, 'inspected', workMs), done))
    )
    if (typeof reply === 'object' && reply.status === 'ok') return reply
    // After either of the two timeouts, the request is given up. Any other failure, or a reply
    // whose status is not `'ok'`, is tried again.
    if (reply === undefined || reply === 'silent') break
    await pauseBeforeRetry(dependencies, signal)
  }
  return undefined
}

export async function pauseBeforeRetry(dependencies: Run, signal: AbortSignal): Promise<void> {
  await unlessAborted(dependencies, pauseMs, signal, () => undefined)
}

/**
 * Waits until `start` calls `done`. Resolves to `undefined` after `ms`, and rejects on an abort.
 */
async function unlessAborted<Result>(
  { clock }: Run,
  ms: number,
  signal: AbortSignal,
  start: (done: (result: Result) => void) => void
): Promise<Result | undefined> {
  if (signal.aborted) throw aborted(undefined, signal)
  const over = new AbortController()
  try {
    return await within<Result>(clock, ms, (done, failed) => {
      signal.addEventListener('abort', () => failed(aborted(undefined, signal)), {
        signal: over.signal
      })
      start(done)
    })
  } finally {
    over.abort()
  }
}
