/**
 * A command's side of the control socket: the methods of a peer, each as one request. What travels
 * and how is in `call.ts`.
 */
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import type { ExpireTicketsResult, RevokeResult } from '../../../entry/public.ts'
import type { DeleteOptions, DeleteResult, GetOptions } from '../../../store/api/requests.ts'
import type { KeyInfo, KeyPlacement, PeerStatus, RingInfo } from '../../../store/api/status.ts'
import type { ImportResult } from '../../../entry/public.ts'
import type { ChangePlan, EvictResult, MemberInfo } from '../../../store/api/members.ts'
import type { KeyRange, LeaveProgress, LocalAccess } from '../access.ts'
import type { RepairProgress } from '../../../store/peer/operations/range-repair.ts'
import { encodeWrites } from '../../../platforms/nodejs/control/many-keys.ts'
import type { ListNames, TopReport } from '../../../platforms/nodejs/control/ring-tools.ts'
import { call, callLines, download, upload, silenceMsDefault, type ControlSocket } from './call.ts'
import { findEndpoint } from '../../../platforms/nodejs/control/endpoint.ts'
import { pagesIn } from '../../../platforms/nodejs/control/list-lines.ts'
import {
  decodeGetResult,
  parseKeyed,
  parseResult,
  type Plain
} from '../../../platforms/nodejs/control/plain.ts'
import type { BackupAccess } from '../../../platforms/nodejs/backup/server-backup.ts'

const noBytes = new Uint8Array()

/** See {@link ControlSocket.silenceMs}. */
export interface ControlClientOptions {
  /** Ends every wait for an answer. */
  readonly signal?: AbortSignal
  readonly silenceMs?: number
}

/** The peer that runs on `folder`. Nothing is sent before the first call. */
export async function controlClient(
  folder: string,
  { signal: over, silenceMs }: ControlClientOptions = {}
): Promise<LocalAccess> {
  const socket: ControlSocket = {
    path: await findEndpoint(folder),
    folder,
    silenceMs: silenceMs ?? silenceMsDefault
  }
  const ask = async (operation: string, head: Plain): Promise<unknown> =>
    parse(await call(socket, operation, head, noBytes, over))
  return {
    get: async (key, options) =>
      decodeGetResult(
        await call(socket, 'get', requestHead(key, undefined, options), noBytes, options.signal)
      ),
    put: async (key, context, value, options) =>
      parseResult(
        parse(await call(socket, 'put', requestHead(key, context, options), value, options.signal))
      ),
    delete: async (key, context, options) =>
      parseResult<DeleteResult>(
        parse(
          await call(socket, 'delete', requestHead(key, context, options), noBytes, options.signal)
        )
      ),
    getMany: (keys, { signal, ...options }) =>
      pagesIn(
        callLines(
          socket,
          'getMany',
          { ...options, keys: keys.map(key => toBase64Url(key)) },
          signal
        )
      ),
    putMany: async (all, { signal, ...options }) => {
      let durable = true
      for (const [writes, values] of encodeWrites(all)) {
        const answer = parse(await call(socket, 'putMany', { ...options, writes }, values, signal))
        durable &&= answer['durable'] === true
      }
      return { durable }
    },
    lists: async (after, _signal, kind) => (await ask('lists', { after, kind })) as ListNames,
    keys: range => listKeys(socket, range, over),
    range: (list, { from, to, ...options }) => {
      const bounds = { from: from && toBase64Url(from), to: to && toBase64Url(to) }
      return pagesIn(
        callLines(
          socket,
          'range',
          { ...requestHead(list, undefined, options), ...bounds },
          options.signal
        )
      )
    },
    changes: (list, { cursor, signal }) =>
      pagesIn(callLines(socket, 'changes', { key: toBase64Url(list), cursor }, signal)),
    top: async options => (await ask('top', { ...options })) as TopReport,
    async *repair(range, signal) {
      for await (const line of callLines(socket, 'repair', { ...range }, signal))
        yield JSON.parse(line) as RepairProgress
    },
    compact: async signal => {
      for await (const _ of pagesIn(callLines(socket, 'compact', {}, signal)));
    },
    backup: async damaged => {
      for await (const line of callLines(socket, 'backup', { damaged }, over))
        return JSON.parse(line) as BackupAccess
      return undefined
    },
    export: () => download(socket, 'export', over),
    import: async (backup, stale) =>
      parse(await upload(socket, `import/${stale ?? ''}`, backup, over)) as unknown as ImportResult,
    members: async () => (await ask('members', {})) as readonly MemberInfo[],
    ring: async () => (await ask('ring', {})) as RingInfo,
    place: async key =>
      parseKeyed<KeyPlacement>((await ask('place', { key: toBase64Url(key) })) as Plain),
    status: async () => (await ask('status', {})) as PeerStatus,
    holdStill: async forMs => void (await ask('holdStill', { forMs })),
    planChange: async change => (await ask('plan', { change })) as ChangePlan,
    evict: async (peer, { force, signal }) =>
      parse(
        await call(socket, 'evict', { peer, force: force === true }, noBytes, signal)
      ) as unknown as EvictResult,
    expireTickets: async (peer, signal) =>
      parse(
        await call(socket, 'expireTickets', { peer }, noBytes, signal)
      ) as unknown as ExpireTicketsResult,
    revoke: async (peer, signal) =>
      parse(await call(socket, 'revoke', { peer }, noBytes, signal)) as unknown as RevokeResult,
    leave: async (tell, signal) => {
      for await (const line of callLines(socket, 'leave', {}, signal))
        tell(JSON.parse(line) as LeaveProgress)
    },
    close: async () => {}
  }
}

/** The head of a request about `key`; the signal cannot travel. */
function requestHead(
  key: Uint8Array,
  context: Uint8Array | undefined,
  options: GetOptions | DeleteOptions
): Plain {
  const { signal: _, ...plain } = options
  return {
    key: toBase64Url(key),
    ...(context === undefined ? {} : { context: toBase64Url(context) }),
    ...plain
  }
}

async function* listKeys(
  socket: ControlSocket,
  range: KeyRange,
  over: AbortSignal | undefined
): AsyncIterable<KeyInfo> {
  const { prefix, after, limit } = range
  const head = {
    ...(prefix === undefined ? {} : { prefix: toBase64Url(prefix) }),
    ...(after === undefined ? {} : { after: toBase64Url(after) }),
    ...(limit === undefined ? {} : { limit })
  }
  for await (const line of callLines(socket, 'keys', head, over))
    yield parseKeyed<KeyInfo>(JSON.parse(line) as Plain)
}

function parse(answer: Uint8Array): Plain {
  return JSON.parse(new TextDecoder().decode(answer)) as Plain
}
