/**
 * The calls that the leader serves, for itself and for followers. Inputs and results must survive structured cloning, and each call must be
 * safe to repeat at the next leader. A new call of `Peer` gets a line here and one in `tab-peer.ts`.
 */
import type { RevokeOptions } from '../api/access.ts'
import type { ContextInput } from '../api/keys.ts'
import type { DeleteOptions, GetOptions, PutOptions, RangeOptions, SiblingInfo, UpdateOptions } from '../api/requests.ts'
import type { SyncScope, SyncState } from '../api/sync.ts'
import type { ForgetOptions, ImportOptions } from '../api/device.ts'
import { nextEditDot } from '../local/edit-dots.ts'
import { LocalPeer } from './lifecycle.ts'
import type { EvictOptions } from '../api/members.ts'
import type { PlannedWrite, WritePlan } from '../requests/requests.ts'
import { Turns } from '../requests/turns.ts'
import type { Caller, Link, Mirror } from '../tabs/link.ts'

export type Service = ReturnType<typeof serviceOf>

export type Stream =
  | { readonly kind: 'watch' | 'watchRange'; readonly key: Uint8Array; readonly options: RangeOptions }
  | { readonly kind: 'keys'; readonly options: Parameters<LocalPeer['keys']>[0] }

export interface UpdateRound {
  readonly siblings: readonly SiblingInfo[]
  readonly plan: WritePlan
}

function serviceOf(peer: LocalPeer) {
  const inside = (): ReturnType<typeof LocalPeer.inside> => LocalPeer.inside(peer)
  const dots = new Turns(inside().parts.clock)
  return {
    get: ({ signal }: Caller, key: Uint8Array, options: GetOptions) => peer.get(key, { ...options, signal }),
    range: ({ signal }: Caller, list: Uint8Array, options: RangeOptions) => peer.range(list, { ...options, signal }),
    put: ({ signal }: Caller, key: Uint8Array, context: ContextInput, value: Uint8Array, options: PutOptions) =>
      peer.put(key, context, value, { ...options, signal }),
    delete: ({ signal }: Caller, key: Uint8Array, context: ContextInput, options: DeleteOptions) =>
      peer.delete(key, context, { ...options, signal }),
    update: ({ signal, back }: Caller<UpdateRound, PlannedWrite>, key: Uint8Array, options: UpdateOptions, mayBeBlind: boolean) =>
      inside().requests.update(key, { mayBeBlind, decide: (siblings, plan) => back({ siblings, plan }) }, { ...options, signal }, true),
    // In turns of its own: a repeated call arrives outside the turn of its update.
    nextDot: (_: Caller, key: Uint8Array, seen: ReadonlyMap<string, number>) =>
      dots.run(key, { signal: undefined, timeoutMs: undefined }, () => nextEditDot(inside().parts, peer.replicaId, key, seen)),
    stream: async ({ signal, back }: Caller, stream: Stream) => {
      const items = stream.kind === 'keys' ? peer.keys(stream.options) : peer[stream.kind](stream.key, { ...stream.options, signal })
      for await (const item of items) {
        await back(item)
        if (signal?.aborted === true) return
      }
    },
    listen: (caller: Caller, name: string) =>
      notifying(caller, tell => {
        const listener = ({ detail }: CustomEvent<unknown>): void => tell(detail)
        peer.addEventListener(name, listener)
        return () => peer.removeEventListener(name, listener)
      }),
    sync: (caller: Caller<SyncState>, scope: SyncScope | undefined) => notifying(caller, peer.sync(scope).subscribe),
    export: async ({ back }: Caller<Uint8Array<ArrayBuffer>>) => {
      for await (const chunk of peer.export()) await back(chunk)
    },
    import: ({ signal, back }: Caller<void, Uint8Array | undefined>, options: ImportOptions) =>
      peer.import(asked(back), { ...options, signal }),
    forget: (_: Caller, options: ForgetOptions) => peer.forget(options),
    join: async (_: Caller, addresses: readonly string[]) => peer.join(addresses),
    cutNetwork: async (_: Caller, isCut: boolean) => peer.cutNetwork(isCut),
    revoke: ({ signal }: Caller, name: string, options: RevokeOptions) => peer.revoke(name, { ...options, signal }),
    renewTicket: (_caller: Caller) => peer.renewTicket(),
    evict: ({ signal }: Caller, member: string, options: EvictOptions) => peer.evict(member, { ...options, signal }),
    leave: ({ signal }: Caller) => peer.leave({ signal })
  }
}

async function* asked<Item>(next: () => Promise<Item | undefined>): AsyncGenerator<Item> {
  for (let item = await next(); item !== undefined; item = await next()) yield item
}

/** Passes on notifications until the caller aborts. */
function notifying<Value>({ signal, back }: Caller<Value>, subscribe: (tell: (value: Value) => void) => () => void): Promise<void> {
  const unsubscribe = subscribe(value => void back(value).catch(() => undefined))
  return new Promise(resolve => signal?.addEventListener('abort', () => resolve(unsubscribe())))
}

/** The leader's own link. Nothing is cloned, and each part of the mirror is computed when it is read. */
export function directLink(peer: LocalPeer): Link {
  const service = serviceOf(peer)
  const sync = peer.sync()
  const mirror: Mirror = {
    peerId: peer.peerId,
    get replicaId() {
      return peer.replicaId
    },
    get status() {
      return peer.status()
    },
    get members() {
      return peer.members()
    },
    get metrics() {
      return peer.metrics()
    },
    get sync() {
      return sync.snapshot()
    },
    get rings() {
      const { ringPeer } = LocalPeer.inside(peer).parts
      const { partitions, replicas, members } = ringPeer.ring()
      return { options: { cluster: peer.cluster, partitions, replicas }, next: members, serving: ringPeer.rings().serving.members }
    }
  }
  type AnyCall = (caller: Caller, ...input: readonly unknown[]) => Promise<unknown>
  return { mirror, call: async (name, input, caller) => (service[name as keyof Service] as AnyCall)(caller, ...input) }
}
