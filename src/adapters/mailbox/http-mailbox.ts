/**
 * The HTTP client of a *mailbox*, the encrypted copy of a group's data at a relay
 * (`store/mailbox/README.md`). It lists, reads and appends the mailbox's files (*segments*), and
 * explains why a request has failed. The caller validates the names and the segments.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { mailboxSegmentBytesMax, mailboxSegmentsMax } from '../../dynamo/core/limits.ts'
import { printableMessage } from '../../dynamo/core/relay-message.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { AppendResult, RemoteMailbox } from '../../dynamo/ports/mailbox.ts'
import { systemRandom } from '../system/system-random.ts'
import { boundedFetch, type Answer, type BoundedRequest } from './bounded-fetch.ts'
import { openWebSocket } from './web-socket.ts'
import {
  longPollHeartbeatMs,
  markHeader,
  routesVersion,
  statuses
} from '../../relay-formats/mailbox-http.ts'

const refusalBytesMax = 2048
const listingBytesMax = 64 * mailboxSegmentsMax
/**
 * Requests for segments up to this size are hedged: a second one is sent if the first is slow
 * (`hedge.ts`). The repetition costs little: such a segment takes only a second even at 64 kbit/s,
 * and the relay stores it only once.
 */
const hedgedBytesMax = 8192
/**
 * The longest silence during a download that can be resumed. It is short, because giving up such a
 * connection too soon loses little.
 */
const resumablePauseMsMax = 8000

const bodyLimitRemedy = 'Its operator must allow bodies of 10 MiB (client_max_body_size in nginx).'
const problems = {
  away: 'cannot be reached. Check the connection, and that it runs with --mailboxes.',
  stalled: 'has stopped answering. Check the connection.',
  noMailboxes:
    'keeps no mailboxes. Check its URL. Its operator can update it, and start it with --mailboxes.',
  outdated: 'runs a release that is too old for this one. Its operator must upgrade it.',
  tooLarge: `is behind a proxy that refuses a large upload. ${bodyLimitRemedy}`,
  brokenUpload: `runs, but an upload has broken off, perhaps at a proxy's limit. ${bodyLimitRemedy}`,
  throttled: 'is behind a proxy that limits the rate of requests. Try later.',
  malformed: 'has sent an answer that breaks the protocol. Tell its operator.'
} as const

export function httpMailbox(relayUrl: string, mailboxId: string, clock: Clock): RemoteMailbox {
  const relay = relayUrl.replace(/\/+$/, '')
  const url = `${relay}/mailboxes/${mailboxId}`
  /** The relay's clock as of its last answer, or 0 if that is not known. */
  let relayWallMs = 0

  function failure(
    problem: string,
    cause?: unknown,
    isUnreachable = problem === problems.away || problem === problems.stalled
  ): StoreError {
    return new StoreError('ERR_MAILBOX', `The relay ${relay} ${problem}`, {
      cause,
      details: { isUnreachable, keepsNoMailboxes: problem === problems.noMailboxes }
    })
  }

  function messageIn(answer: Answer): string | undefined {
    const { message } = fieldsOf(answer)
    return typeof message === 'string' ? printableMessage(message, mailboxId) : undefined
  }

  function refusalIn(answer: Answer): StoreError {
    const message = messageIn(answer)
    return failure(message === undefined ? problems.malformed : `refuses: ${message}`)
  }

  async function ask(request: BoundedRequest): Promise<Answer> {
    const answer = await askUnlessStalled(request)
    if (answer === undefined) throw failure(problems.stalled)
    return answer
  }

  async function askUnlessStalled(request: BoundedRequest): Promise<Answer | undefined> {
    const answer = await boundedFetch(request, clock).catch(async (cause: unknown) => {
      throw failure(await diagnose(relay, request, clock), cause)
    })
    if (answer === 'stalled') return undefined
    // An answer without the relay's own header comes from a proxy or from another server. If its
    // status is 500 or more, the relay counts as unreachable.
    if (!answer.headers.has(markHeader))
      throw failure(foreignProblem(answer.status), undefined, answer.status >= 500)
    if (!hasCurrentRoutes(answer)) throw failure(problems.outdated)
    relayWallMs = Date.parse(answer.headers.get('date') ?? '') || 0
    return answer
  }

  /**
   * Asks the relay how many bytes of an upload have arrived, to detect an upload that has stalled.
   */
  async function progressOf(upload: string, signal: AbortSignal): Promise<number | undefined> {
    const request = {
      url: `${url}/progress?upload=${upload}`,
      answerBytesMax: refusalBytesMax,
      signal
    }
    const answer = await boundedFetch(request, clock).catch(() => undefined)
    const { receivedBytes } = typeof answer === 'object' ? fieldsOf(answer) : {}
    return Number.isSafeInteger(receivedBytes) ? Number(receivedBytes) : undefined
  }

  return {
    relayWallMs: () => relayWallMs,
    openSocket: (listener, purpose) =>
      openWebSocket(purpose === 'waiting' ? `${url}?wait` : url, listener),
    list: async (knownDigest, signal) => {
      const answer = await ask({
        url: `${url}?known=${knownDigest}`,
        answerBytesMax: listingBytesMax,
        isHedged: true,
        signal
      })
      if (answer.status === statuses.unchanged) return undefined
      const { names } = fieldsOf(answer)
      if (answer.status === statuses.found && isTexts(names)) return names
      throw refusalIn(answer)
    },
    wait: async (knownDigest, signal) => {
      const request = {
        url: `${url}?known=${knownDigest}&wait`,
        answerBytesMax: refusalBytesMax,
        pauseMsMax: 1.5 * longPollHeartbeatMs,
        signal
      }
      // This is a long poll, during which the relay sends heartbeats. After a change of network
      // they stop, and the request stalls. That is no error: the wait ends, and the caller lists
      // the mailbox.
      const answer = await askUnlessStalled(request)
      if (answer !== undefined && answer.status !== statuses.waited) throw refusalIn(answer)
    },
    read: async (name, signal, resume) => {
      // A name ends with the size of its segment.
      const bytes = Math.min(Number(/\d+$/.exec(name)?.[0] ?? 0), mailboxSegmentBytesMax)
      const answerBytesMax = Math.max(bytes, refusalBytesMax)
      const offset = resume?.offset ?? 0
      const answer = await ask({
        url: `${url}/${encodeURIComponent(name)}?from=${offset}`,
        progressed: answerSoFar => resume?.progressed(segmentIn(answerSoFar) ?? new Uint8Array()),
        answerBytesMax,
        ...(resume && { pauseMsMax: resumablePauseMsMax }),
        isHedged: bytes <= hedgedBytesMax,
        signal
      })
      if (answer.status === statuses.gone) return undefined
      const rest = segmentIn(answer)
      if (rest !== undefined) return rest
      throw refusalIn(answer)
    },
    append: async (body, signal): Promise<AppendResult> => {
      const upload = toHex(systemRandom().bytes(8))
      const answer = await ask({
        url: `${url}?upload=${upload}`,
        body,
        isHedged: body.length <= hedgedBytesMax,
        askProgress: stopped => progressOf(upload, stopped),
        answerBytesMax: refusalBytesMax,
        signal
      })
      if (answer.status === statuses.stored) return { status: 'stored' }
      if (answer.status === statuses.conflict) return { status: 'conflict' }
      const { freeBytes } = fieldsOf(answer)
      const message = messageIn(answer)
      if (
        answer.status === statuses.full &&
        Number.isSafeInteger(freeBytes) &&
        message !== undefined
      )
        return { status: 'full', freeBytes: Number(freeBytes), message }
      throw refusalIn(answer)
    }
  }
}

function hasCurrentRoutes({ headers }: Answer): boolean {
  return Number(headers.get(markHeader)) >= routesVersion
}

/** `undefined` unless the answer has the bytes of a segment. */
function segmentIn(answer: Answer): Uint8Array | undefined {
  return answer.status === statuses.found && hasCurrentRoutes(answer) ? answer.body : undefined
}

/** Explains an answer that is not from the routes of the mailboxes. */
function foreignProblem(status: number): string {
  if (status === 413) return problems.tooLarge
  if (status === 429) return problems.throttled
  if (status >= 500) return `is away: its proxy answers with status ${status}. Try later.`
  if ([200, 404, 405].includes(status)) return problems.noMailboxes
  return `is behind a server that redirects or refuses the request (status ${status}). Check its URL.`
}

/**
 * Explains a request that has failed without an answer. To a web page, an answer without CORS
 * headers looks like a broken network. Two answers lack those headers: a proxy's 413 for a large
 * upload, and the 404 of a relay without mailboxes. Any page may read a relay's `/health`, so this
 * function asks there to tell the three cases apart.
 */
async function diagnose(
  relay: string,
  { body, signal }: BoundedRequest,
  clock: Clock
): Promise<string> {
  const request = { url: `${relay}/health`, answerBytesMax: refusalBytesMax, signal }
  const answer = await boundedFetch(request, clock).catch(() => undefined)
  const { healthy, mailboxes } = typeof answer === 'object' ? fieldsOf(answer) : {}
  if (healthy !== true) return problems.away
  if (mailboxes !== true) return problems.noMailboxes
  return body === undefined ? problems.away : problems.brokenUpload
}

function fieldsOf({ body }: Answer): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(new TextDecoder().decode(body))) as Record<string, unknown>
  } catch {
    return {}
  }
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every(item => typeof item === 'string')
}
