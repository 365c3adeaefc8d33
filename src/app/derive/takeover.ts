/**
 * Arbitrates between calls of `derive` on one peer that maintain the same materialized view. Two
 * versions of the app's function `rows` would overwrite each other for ever. So the latest call
 * runs, and an earlier one with other options pauses until the latest is stopped.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { mustHaveNoRival, type Flow } from './rival-sources.ts'
import type { Derivation } from './types.ts'

interface Contender {
  /**
   * The options that decide the rows: the function `rows`, and the source lists. Calls in which
   * these are identical give the same rows, and can run side by side.
   */
  readonly inputs: readonly unknown[]
  /** The lists that it reads and writes. */
  readonly flow: Flow
  readonly start: () => Derivation
  current: Derivation
  isPaused: boolean
}

/**
 * For each peer, the registry groups the calls of `derive` by the lists that they write. Each group
 * is in the order of the calls. It is global, because bundles may have several copies of this file.
 */
const registryKey = Symbol.for('dynamesh.derivations.2')
type Registry = WeakMap<Peer, Map<string, Set<Contender>>>

/** Starts a derivation, and pauses the earlier ones for the same lists whose `inputs` differ. */
export function takeOver(
  peer: Peer,
  flow: Flow,
  inputs: readonly unknown[],
  start: () => Derivation
): Derivation {
  const registry: Registry = ((globalThis as { [registryKey]?: Registry })[registryKey] ??=
    new WeakMap())
  const ofPeer = registry.get(peer) ?? new Map<string, Set<Contender>>()
  const running = [...ofPeer.values()].flatMap(each => [...each].at(-1)?.flow ?? [])
  mustHaveNoRival(flow, running)
  const lists = JSON.stringify([flow.into.list, flow.into.scopes])
  const contenders = ofPeer.get(lists) ?? new Set<Contender>()
  const own: Contender = { inputs, flow, start, current: start(), isPaused: false }
  registry.set(peer, ofPeer.set(lists, contenders.add(own)))
  followLatest(contenders)
  return {
    settled: () => own.current.settled(),
    metrics: () => own.current.metrics(),
    stop: async () => {
      contenders.delete(own)
      await own.current.stop()
      if (peer.stopped().snapshot() === undefined) followLatest(contenders)
    }
  }
}

/** Pauses each derivation whose inputs differ from those of the latest, and resumes the others. */
function followLatest(contenders: ReadonlySet<Contender>): void {
  const latest = [...contenders].at(-1)
  for (const each of contenders) {
    const mustPause = each.inputs.some((input, at) => input !== latest?.inputs[at])
    if (mustPause !== each.isPaused) each.current = mustPause ? paused(each.current) : each.start()
    each.isPaused = mustPause
  }
}

/**
 * Stops a derivation, and returns a stand-in with its last metrics. The stand-in does not refer to
 * the derivation, so the source data that the derivation holds can be garbage-collected.
 */
function paused(derivation: Derivation): Derivation {
  const [metrics, stopped] = [derivation.metrics(), derivation.stop()]
  const message =
    'A later call of derive has taken these lists over. Wait for that one, or stop it.'
  return {
    settled: () => Promise.reject(new StoreError('ERR_CLOSED', message)),
    metrics: () => metrics,
    stop: () => stopped
  }
}
