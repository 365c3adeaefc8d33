/** A shop in the simulator: three servers, Ada's phone, and back ends that a story starts. */
import { expect } from 'vitest'
import { z } from 'zod'
import type { BackEnd } from '../../../../src/app/actions/back-end.ts'
import {
  defineAction,
  type ActionDefinition,
  type ActionDefinitions,
  type Applying
} from '../../../../src/app/actions/definition.ts'
import type { Actions } from '../../../../src/app/actions/types.ts'
import { concatBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { counter, type Peer } from '../../../../src/entry/public.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { Stage, type Process } from './stage.ts'

export const dayMs = 86_400_000
export const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })
export const addOne = (count = 0): number => count + 1
export const doing = (apply: (applying: Applying) => unknown): ActionDefinition =>
  defineAction({ input: z.unknown(), decide: () => null, apply: (_plan, each) => apply(each) })
export const taking = ({ environment }: Process, delayMs: number): Promise<void> =>
  pause(environment, delayMs, new AbortController().signal)

export async function openShop(seed = 'shop') {
  const stage = new Stage({ partitions: 8, seed })
  const { cluster } = stage
  const servers = await stage.addServers(3)
  let page: Actions | undefined
  const grants = [{ prefix: 'counts', read: true }]
  const device = stage.addDevice('ada', grants, (_process, actions) => (page = actions))
  await cluster.run(3000)
  const actions = (): Actions => page ?? expect.unreachable()
  const backEnds = new Map<PeerId, BackEnd>()
  const onServer = <Answer>(ask: (peer: Peer) => Promise<Answer>): Promise<Answer> =>
    cluster.ask(servers[0] as PeerId, ask)
  return {
    stage,
    cluster,
    servers,
    device,
    actions,
    backEnds,
    onServer,
    backUp: () =>
      onServer(async peer => {
        const chunks: Uint8Array[] = []
        for await (const chunk of peer.export()) chunks.push(chunk)
        return concatBytes(...chunks)
      }),
    state: () => actions().live().snapshot(),
    serve: (definitionsFor: (process: Process) => ActionDefinitions) =>
      stage.addBackEnd(process =>
        backEnds.set(process.name, stage.serve(process, definitionsFor(process)))
      ),
    send: (name: string, input: unknown = null) =>
      cluster.ask(device, () => actions().send(name, input)),
    /** Resolves to `'accepted'`, or to the code of the refusal. */
    answerTo: (name: string) =>
      cluster.ask(device, async () => {
        const { refusal } = await actions().answer(await actions().send(name, null))
        return refusal?.code ?? 'accepted'
      }),
    isAnswered: () =>
      cluster.runUntil(() => actions().live().snapshot().waiting.length === 0, 300_000),
    sum: async () => (await onServer(peer => countsOf(peer).get('sum', { r: 3 }))).value,
    cutOff: (peer: PeerId) =>
      cluster.partition(
        [peer],
        cluster.peers.filter(other => other !== peer)
      ),
    /** The days pass while all peers are off. Those in `later` stay off. */
    passDays: async (days: number, ...later: readonly PeerId[]) => {
      for (const peer of cluster.peers) cluster.crash(peer, 'kept')
      for (const peer of cluster.peers) cluster.peer(peer).clock.wallSkewMs += days * dayMs
      cluster.issuerSkewMs += days * dayMs
      for (const peer of cluster.peers) if (!later.includes(peer)) cluster.start(peer)
      await cluster.run(20_000)
    }
  }
}
