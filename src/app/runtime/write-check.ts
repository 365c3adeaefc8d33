/**
 * Installs two callbacks of a back end on its peer, which calls them when it coordinates a write
 * (`dynamo/core/write-check.ts`). The *validator* checks a client's write against the app's model,
 * and may refuse it. The *change capture* adds rows to the write's commit, such as a history record
 * or an event for a hook.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { hooksOf, type EngineView, type PeerHooks } from '../../store/extension/hooks.ts'
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import type { Grant } from '../../dynamo/core/members/grants.ts'
import { unknownDot } from '../../dynamo/core/versions/dot.ts'
import { emptyRecord, expiring, type Sibling } from '../../dynamo/core/versions/record.ts'
import type { Validator, WriteCapture, Verdict } from '../../dynamo/core/write-check.ts'
import type { EntryWrite } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'

/** From now on, the peer calls this validator before it coordinates the put of a client. */
export function checkWrites(peer: Peer, validator: Validator | undefined): void {
  requireEngine(peer)
  hooksOf(peer).validator = validator
}

interface CaptureHooks extends PeerHooks {
  captures?: Partial<Record<CaptureKind, WriteCapture | undefined>>
}

/** A peer has one capture for histories and hooks, and one for the files that entries drop. */
type CaptureKind = 'changes' | 'files'

/**
 * From now on, the peer adds the rows that `capture` makes to the commit of each write that it
 * coordinates. This replaces its earlier capture of that kind.
 */
export function captureWrites(
  peer: Peer,
  capture: WriteCapture | undefined,
  kind: CaptureKind = 'changes'
): void {
  requireEngine(peer)
  const hooks: CaptureHooks = hooksOf(peer)
  hooks.captures = { ...hooks.captures, [kind]: capture }
  const all = Object.values(hooks.captures).filter(each => each !== undefined)
  hooks.capture = all.length > 1 ? combined(all) : all[0]
}

const combined = (all: readonly WriteCapture[]): WriteCapture => ({
  covers: key => all.some(each => each.covers(key)),
  companionsOf: write =>
    all.flatMap(each => (each.covers(write.key) ? each.companionsOf(write) : [])),
  saw: (key, record) => all.forEach(each => each.saw(key, record))
})

/** True if this server has ever been restored from a backup. */
export function wasRestored(peer: Peer): boolean {
  return requireEngine(peer).wasRestored()
}

type OwnWrite = Pick<EntryWrite, 'value' | 'expiresAt'> & {
  readonly siblings: readonly SiblingInfo[]
}

/**
 * Returns the peer's validator as a function that can be called ahead of a write, or `undefined` if
 * the peer has none. The peer validates only the puts of clients. So a back end that writes on
 * behalf of somebody else, such as the caller of an HTTP request, calls this with that caller's
 * grants. The write is taken to replace all `siblings`.
 */
export function validatorOf(
  peer: Peer
):
  | ((grants: readonly Grant[], key: Uint8Array, write: OwnWrite) => Verdict | undefined)
  | undefined {
  const { validator } = hooksOf(peer)
  if (validator === undefined) return undefined
  // A validator takes the key's record before and after the write, and each sibling of a record has
  // a dot. The write is not made yet, so those records are built here, with placeholder dots.
  const siblingOf = (info: Partial<SiblingInfo>, counter: number): Sibling<Uint8Array> => ({
    dot: { actor: unknownDot.actor, counter },
    request: (info.requestId ?? '') as RequestId,
    wallTime: info.hybridTime ?? 0,
    clusterMs: 0,
    value: info.value,
    superseded: [],
    ...(Number.isFinite(info.expiresAt) && expiring(info.expiresAt ?? 0))
  })
  return (grants, key, { siblings, ...write }) => {
    const written = siblingOf(write, siblings.length)
    const before = { ...emptyRecord, siblings: siblings.map(siblingOf) }
    const after = { ...emptyRecord, siblings: [written] }
    const client = peer.peerId as PeerId
    // The age is 0 because the caller is still waiting. `mayLag: false` makes a refusal final:
    // nobody will read more replicas and call the validator again.
    return validator({ key, client, grants, before, after, written, ageMs: 0, mayLag: false })
  }
}

function requireEngine(peer: Peer): EngineView {
  const { engine } = hooksOf(peer)
  if (engine !== undefined) return engine
  throw new StoreError(
    'ERR_USAGE',
    'This needs a peer that runs in this process, not one that tabs share.'
  )
}
