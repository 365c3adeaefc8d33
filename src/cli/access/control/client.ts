/**
 * A command's client for the *control socket*, by which it reaches a peer that runs on this
 * machine. The table `calls`, which the peer's side shares, has one row for each kind of call, with
 * the functions that encode its request and decode its answer. Each method here calls `ask` with
 * the name of its row, and with the signal that aborts its wait. `call.ts` is the transport.
 */
import { calls, type Call, type CallName } from '../../../platforms/nodejs/control/calls.ts'
import { findEndpoint } from '../../../platforms/nodejs/control/endpoint.ts'
import { encodeWrites } from '../../../platforms/nodejs/control/many-keys.ts'
import type { LocalAccess } from '../access.ts'
import { call, callLines, download, upload, silenceMsDefault, type ControlSocket } from './call.ts'

type ArgumentsOf<Name extends CallName> = Parameters<(typeof calls)[Name]['request']>
type ResultOf<Name extends CallName> = ReturnType<(typeof calls)[Name]['receive']>

/** As a mapped type, the table lets the compiler relate a name to its arguments and its result. */
const rows: { readonly [Name in CallName]: Call<ArgumentsOf<Name>, ResultOf<Name>> } = calls
const noBytes = new Uint8Array()

export interface ControlClientOptions {
  /** Ends every wait for an answer. */
  readonly signal?: AbortSignal
  /** How long the peer may stay silent, beyond a request's timeout, until it counts as hung. */
  readonly silenceMs?: number
}

/** The peer that runs on `folder`. Nothing is sent before the first call. */
export async function controlClient(
  folder: string,
  { signal: clientSignal, silenceMs }: ControlClientOptions = {}
): Promise<LocalAccess> {
  const socket: ControlSocket = {
    path: await findEndpoint(folder),
    folder,
    silenceMs: silenceMs ?? silenceMsDefault
  }
  function ask<Name extends CallName>(
    name: Name,
    signal: AbortSignal | undefined,
    ...args: ArgumentsOf<Name>
  ): ResultOf<Name> {
    const { head = {}, bytes = noBytes, upload: raw } = rows[name].request(...args)
    return rows[name].receive({
      body: () =>
        raw === undefined
          ? call(socket, name, head, bytes, signal)
          : upload(socket, `${name}/${raw.option}`, raw.body, signal),
      lines: () => callLines(socket, name, head, signal),
      chunks: () => download(socket, name, signal)
    })
  }
  return {
    get: (key, options) => ask('get', options.signal, key, options),
    put: (key, context, value, options) => ask('put', options.signal, key, context, value, options),
    delete: (key, context, options) => ask('delete', options.signal, key, context, options),
    getMany: (keys, options) => ask('getMany', options.signal, keys, options),
    putMany: async (allWrites, options) => {
      let durable = true
      for (const [writes, values] of encodeWrites(allWrites)) {
        const answer = await ask('putMany', options.signal, writes, values, options)
        durable &&= answer.durable
      }
      return { durable }
    },
    lists: (after, _signal, kind) => ask('lists', clientSignal, after, kind),
    keys: range => ask('keys', clientSignal, range),
    range: (list, range) => ask('range', range.signal, list, range),
    changes: (list, { cursor, signal }) => ask('changes', signal, list, cursor),
    top: options => ask('top', clientSignal, options),
    repair: (range, signal) => ask('repair', signal, range),
    compact: async signal => {
      for await (const _ of ask('compact', signal));
    },
    backup: async damaged => {
      for await (const access of ask('backup', clientSignal, damaged)) return access
      return undefined
    },
    export: () => ask('export', clientSignal),
    import: (backup, stale) => ask('import', clientSignal, backup, stale),
    members: () => ask('members', clientSignal),
    ring: () => ask('ring', clientSignal),
    place: key => ask('place', clientSignal, key),
    status: () => ask('status', clientSignal),
    holdStill: forMs => ask('holdStill', clientSignal, forMs),
    planChange: change => ask('plan', clientSignal, change),
    evict: (peer, { force, signal }) => ask('evict', signal, peer, force === true),
    expireTickets: (peer, signal) => ask('expireTickets', signal, peer),
    revoke: (peer, signal) => ask('revoke', signal, peer),
    leave: async (onProgress, signal) => {
      for await (const progress of ask('leave', signal)) onProgress(progress)
    },
    close: async () => {}
  }
}
