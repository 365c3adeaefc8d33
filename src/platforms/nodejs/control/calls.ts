/**
 * The table of calls on the *control socket*, by which a command talks to a running peer
 * (`server.ts`). Each `Row` of that table has both ends of one call: the request that a command
 * makes of its arguments, what the peer does with that request, and the format of the answer.
 *
 * A command and its peer may be of different releases, so names, fields and formats never change.
 *
 * A request is a *frame*: a `head` of JSON fields, and optional `bytes`. The formats of answers are
 * in `answers.ts`.
 */
import type { IncomingMessage } from 'node:http'
import { finished } from 'node:stream/promises'
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import type { MembershipChange } from '../../../store/api/members.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type {
  DeleteOptions,
  DeleteResult,
  GetOptions,
  PutOptions,
  PutResult
} from '../../../store/api/requests.ts'
import type { KeyInfo, KeyPlacement } from '../../../store/api/status.ts'
import type { PartitionRange, RepairProgress } from '../../../store/peer/operations/range-repair.ts'
import type { NameKind } from '../../../store/peer/operations/stored-names.ts'
import type { TopOptions } from '../../../store/peer/operations/top-keys.ts'
import type { BackupAccess } from '../backup/server-backup.ts'
import {
  acknowledgement,
  binary,
  byteStream,
  json,
  lines,
  pages,
  progress,
  slow,
  type AnswerFormat,
  type Incoming,
  type Outgoing
} from './answers.ts'
import type {
  ControlledPeer,
  ItemRange,
  KeyRange,
  LeaveProgress,
  ServerStatus
} from './controlled-peer.ts'
import { holdStillMsMax, type ControlFrame } from './frame.ts'
import { changesPages, rangePages, type ChangesPage, type RangePage } from './list-pages.ts'
import { decodeWrites, getMany, putMany, type Durable, type KeysPage } from './many-keys.ts'
import {
  bytesField,
  decodeGetResult,
  encodeGetResult,
  numberField,
  optionsOf,
  parseKeyed,
  parseResult,
  plainKeyed,
  plainResult,
  textField,
  type Plain
} from './plain.ts'
import type { ListNames, TopReport } from './ring-tools.ts'

interface ControlRequest {
  readonly head?: Plain
  readonly bytes?: Uint8Array
  /**
   * A stream that is sent in place of the frame. Such a request has no `head`, so its one option
   * travels as the last part of the URL's path, as in `/v1/import/skip`.
   */
  readonly upload?: { readonly body: AsyncIterable<Uint8Array>; readonly option: string }
}

/** A request as the peer gets it. */
interface Received extends ControlFrame, Outgoing {
  readonly peer: ControlledPeer
  readonly request: IncomingMessage
}

interface Row<Arguments extends unknown[], Sent, Result> {
  /** It may have taken effect even if no answer came. */
  readonly isWrite?: true
  /** Its request is no frame, and `serve` reads the body. */
  readonly isUpload?: true
  readonly request: (...given: Arguments) => ControlRequest
  readonly serve: (received: Received) => NoInfer<Sent>
  readonly answer: AnswerFormat<Sent, Result>
}

export interface Call<Arguments extends unknown[], Result> {
  readonly isWrite: boolean
  readonly isUpload: boolean
  readonly request: (...given: Arguments) => ControlRequest
  readonly respond: (received: Received) => Promise<void>
  readonly receive: (incoming: Incoming) => Result
}

/** Has the compiler check that `serve` returns what the format of the answer takes. */
function call<Arguments extends unknown[], Sent, Result>(
  row: Row<Arguments, Sent, Result>
): Call<Arguments, Result> {
  const { isWrite = false, isUpload = false, request, serve, answer } = row
  return {
    isWrite,
    isUpload,
    request,
    respond: received => answer.send(serve(received), received),
    receive: answer.receive
  }
}

type ResultOf<Method extends keyof Peer> = Peer[Method] extends (...given: never[]) => infer Result
  ? Awaited<Result>
  : never
type Context = Uint8Array | undefined

const staleOptions = ['merge', 'restore', 'skip'] as const
const noArguments = (): ControlRequest => ({})

export const calls = {
  get: call({
    request: (key: Uint8Array, options: GetOptions) => ({ head: keyHead(key, undefined, options) }),
    serve: ({ peer, head, signal }) => peer.get(keyOf(head), optionsOf(head, signal)),
    answer: binary(encodeGetResult, decodeGetResult)
  }),
  put: call({
    isWrite: true,
    request: (key: Uint8Array, context: Context, bytes: Uint8Array, options: PutOptions) => ({
      head: keyHead(key, context, options),
      bytes
    }),
    serve: ({ peer, head, bytes, signal }) =>
      peer.put(keyOf(head), bytesField(head, 'context'), bytes, {
        ...optionsOf(head, signal),
        ...('expiresAt' in head && { expiresAt: numberField(head, 'expiresAt') })
      }),
    answer: json<PutResult>({ encode: plainResult, decode: parseResult })
  }),
  delete: call({
    isWrite: true,
    request: (key: Uint8Array, context: Context, options: DeleteOptions) => ({
      head: keyHead(key, context, options)
    }),
    serve: ({ peer, head, signal }) =>
      peer.delete(keyOf(head), bytesField(head, 'context'), optionsOf(head, signal)),
    answer: json<DeleteResult>({ encode: plainResult, decode: parseResult })
  }),
  getMany: call({
    request: (keys: readonly Uint8Array[], options: GetOptions) => ({
      head: { ...withoutSignal(options), keys: keys.map(key => toBase64Url(key)) }
    }),
    serve: ({ peer, head, signal }) => {
      const keys = (head['keys'] as readonly string[]).map(key => keyOf({ key }))
      return getMany(peer, keys, optionsOf(head, signal))
    },
    answer: pages<KeysPage>()
  }),
  putMany: call({
    isWrite: true,
    request: (writes: readonly Plain[], bytes: Uint8Array, options: GetOptions) => ({
      head: { ...withoutSignal(options), writes },
      bytes
    }),
    serve: ({ peer, head, bytes, signal }) =>
      putMany(peer, decodeWrites(head, bytes), optionsOf(head, signal)),
    answer: json<Durable>()
  }),
  lists: call({
    request: (after?: string, kind?: NameKind) => ({ head: { after, kind } }),
    serve: ({ peer, head, signal }) =>
      peer.lists(textField(head, 'after'), signal, head['kind'] === 'keys' ? 'keys' : 'lists'),
    answer: json<ListNames>()
  }),
  keys: call({
    request: ({ prefix, after, limit }: KeyRange) => ({
      head: { prefix: encoded(prefix), after: encoded(after), limit }
    }),
    serve: ({ peer, head }) => {
      const prefix = bytesField(head, 'prefix')
      const after = bytesField(head, 'after')
      const limit = numberField(head, 'limit')
      return peer.keys({
        ...(prefix === undefined ? {} : { prefix }),
        ...(after === undefined ? {} : { after }),
        ...(limit === undefined ? {} : { limit })
      })
    },
    answer: lines<KeyInfo>({ encode: plainKeyed, decode: parseKeyed })
  }),
  range: call({
    request: (list: Uint8Array, { from, to, ...options }: ItemRange) => ({
      head: { ...keyHead(list, undefined, options), from: encoded(from), to: encoded(to) }
    }),
    serve: ({ peer, head, signal }) =>
      rangePages(peer, keyOf(head), {
        ...optionsOf(head, signal),
        from: bytesField(head, 'from'),
        to: bytesField(head, 'to'),
        limit: numberField(head, 'limit'),
        reverse: head['reverse'] === true
      }),
    answer: pages<RangePage>()
  }),
  changes: call({
    request: (list: Uint8Array, cursor?: string | null) => ({
      head: { key: encoded(list), cursor }
    }),
    serve: ({ peer, head, signal }) =>
      changesPages(peer, keyOf(head), { cursor: textField(head, 'cursor'), signal }),
    // The first page waits for an owner.
    answer: slow(pages<ChangesPage>())
  }),
  top: call({
    request: (options: TopOptions) => ({ head: { ...options } }),
    serve: ({ peer, head, signal }) =>
      peer.top(
        { limit: numberField(head, 'limit') ?? 0, timeoutMs: numberField(head, 'timeoutMs') ?? 0 },
        signal
      ),
    answer: json<TopReport>()
  }),
  repair: call({
    request: (range: PartitionRange) => ({ head: { ...range } }),
    serve: ({ peer, head, signal }) =>
      peer.repair(
        { first: numberField(head, 'first') ?? 0, last: numberField(head, 'last') ?? 0 },
        signal
      ),
    answer: lines<RepairProgress>()
  }),
  // A compaction takes long, so `slow` sends the HTTP status at once, or the command would conclude
  // that the peer hangs. There is no result, but the answer is one empty page, because the format
  // `pages` can still carry an error after that status.
  compact: call({
    request: noArguments,
    async *serve({ peer, signal }) {
      await peer.compact(signal)
      yield { items: [] }
    },
    answer: slow(pages())
  }),
  // Brings the backup up to date, and answers how to read it. After a failed check, `damaged` names
  // the files' objects that could not be read. The answer has the backup's secret. Whoever reaches
  // this socket can read all data anyway.
  backup: call({
    request: (damaged?: readonly string[]) => ({ head: { damaged } }),
    async *serve({ peer, head: { damaged } }) {
      const names = Array.isArray(damaged) ? damaged.map(String) : undefined
      if (peer.backup !== undefined) yield await peer.backup.access(names)
    },
    answer: slow(lines<BackupAccess>())
  }),
  export: call({ request: noArguments, serve: ({ peer }) => peer.export(), answer: byteStream }),
  import: call({
    isWrite: true,
    isUpload: true,
    request: (body: AsyncIterable<Uint8Array>, stale?: (typeof staleOptions)[number]) => ({
      upload: { body, option: stale ?? '' }
    }),
    serve: async ({ peer, request, signal }) => {
      const stale = staleOptions.find(option => request.url === `/v1/import/${option}`)
      try {
        return await peer.import(request.iterator({ destroyOnReturn: false }), { stale, signal })
      } finally {
        // After a refusal, the command would otherwise see a broken pipe and not the reason.
        await finished(request.resume())
      }
    },
    answer: json<ResultOf<'import'>>()
  }),
  members: call({
    request: noArguments,
    serve: ({ peer }) => peer.members(),
    answer: json<ResultOf<'members'>>()
  }),
  ring: call({
    request: noArguments,
    serve: ({ peer }) => peer.ring(),
    answer: json<ResultOf<'ring'>>()
  }),
  place: call({
    request: (key: Uint8Array) => ({ head: { key: encoded(key) } }),
    serve: ({ peer, head }) => peer.place(keyOf(head)),
    answer: json<KeyPlacement>({ encode: plainKeyed, decode: parseKeyed })
  }),
  status: call({
    request: noArguments,
    serve: ({ peer }) => ({
      ...peer.status(),
      ...(peer.backup && { backup: peer.backup.status() })
    }),
    answer: json<ServerStatus>()
  }),
  plan: call({
    request: (change: MembershipChange) => ({ head: { change } }),
    serve: ({ peer, head }) => peer.planChange(head['change'] as MembershipChange),
    answer: json<ResultOf<'planChange'>>()
  }),
  evict: call({
    isWrite: true,
    request: (peer: string, force: boolean) => ({ head: { peer, force } }),
    serve: ({ peer, head, signal }) =>
      peer.evict(peerIdOf(head), { force: head['force'] === true, signal }),
    answer: json<ResultOf<'evict'>>()
  }),
  expireTickets: call({
    isWrite: true,
    request: (peer: string) => ({ head: { peer } }),
    serve: ({ peer, head, signal }) => peer.expireTickets(peerIdOf(head), { signal }),
    answer: json<ResultOf<'expireTickets'>>()
  }),
  revoke: call({
    isWrite: true,
    request: (peer: string) => ({ head: { peer } }),
    serve: ({ peer, head, signal }) => peer.revoke(peerIdOf(head), { onlyClient: false, signal }),
    answer: json<ResultOf<'revoke'>>()
  }),
  // Blocks the peer's thread, so that the app writes nothing while a backup copies one of the app's
  // databases. The answer is sent before the thread blocks, and tells the command that it may
  // begin.
  holdStill: call({
    request: (forMs: number) => ({ head: { forMs } }),
    serve:
      ({ head }) =>
      () => {
        const forMs = Math.min(numberField(head, 'forMs') ?? 0, holdStillMsMax)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs)
      },
    answer: acknowledgement
  }),
  // The peer keeps leaving if the command disconnects.
  leave: call({
    request: noArguments,
    serve: ({ peer, signal }) => ({
      done: peer.leave({ signal }),
      state: () => {
        const { moves, keys } = peer.status()
        return { moves, keys }
      }
    }),
    answer: progress<LeaveProgress>()
  })
}

export type CallName = keyof typeof calls

/** The row for a path below `/v1/`, such as `get` or `import/skip`. */
export function callAt(path: string): (typeof calls)[CallName] | undefined {
  const [name = ''] = path.split('/')
  return Object.hasOwn(calls, name) ? calls[name as CallName] : undefined
}

function keyHead(key: Uint8Array, context: Context, options: GetOptions | DeleteOptions): Plain {
  return { key: encoded(key), context: encoded(context), ...withoutSignal(options) }
}

function withoutSignal(options: GetOptions | DeleteOptions): Plain {
  const { signal: _, ...plain } = options
  return plain
}

function encoded(bytes: Uint8Array | undefined): string | undefined {
  return bytes && toBase64Url(bytes)
}

function keyOf(head: Plain): Uint8Array {
  return bytesField(head, 'key') ?? new Uint8Array()
}

function peerIdOf(head: Plain): string {
  return textField(head, 'peer') ?? ''
}
