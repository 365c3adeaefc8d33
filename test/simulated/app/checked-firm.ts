/** One simulated server under a model, and the devices of a team. */
import { modelValidatorOf } from '../../../src/app/validation/server-check.ts'
import { optionsOf } from '../../../src/app/model/entry-check.ts'
import { checkedRules, type AppRules } from '../../../src/app/model/rules.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { DataTypeCollection, Peer } from '../../../src/entry/public.ts'
import { checkWrites } from '../../../src/app/runtime/write-check.ts'
import { ada as server } from '../../setup/dynamo/cast.ts'
import { guardedCluster } from '../authority.ts'
import { backUp } from '../store/restored-server.ts'

/** The model has the collection `jobs`, and all work is on the job '1'. */
export async function checkedFirm<Job>(model: AppRules, onStart?: (server: Peer) => void) {
  const cluster = await guardedCluster(1)
  const check = (peer: Peer) => {
    checkWrites(peer, modelValidatorOf(checkedRules(model)))
    onStart?.(peer)
  }
  await cluster.ask(server, async peer => check(peer))
  const devices: PeerId[] = []

  function handleOf(id: PeerId, role: string, ofPage: AppRules) {
    const opened = new WeakMap<Peer, DataTypeCollection<Job>>()
    const open = (peer: Peer) => {
      const declared = checkedRules(ofPage).model?.collections.get('jobs')
      const page = { user: role, peerId: peer.peerId, roleIn: () => role, can: () => true }
      const options = declared && optionsOf(declared, () => page)
      const all = opened.get(peer) ?? peer.collection('jobs', options as never).in('firm')
      opened.set(peer, all as DataTypeCollection<Job>)
      return all as DataTypeCollection<Job>
    }
    const ask = <Result>(work: (jobs: DataTypeCollection<Job>, peer: Peer) => Promise<Result>) =>
      cluster.ask(id, peer => work(open(peer), peer))
    return {
      id,
      ask,
      read: () => ask(async jobs => (await jobs.get('1')).value),
      put: (job: Job) => ask(jobs => jobs.put('1', job)),
      edit: (change: (old: Job) => Partial<Job>) =>
        ask(jobs => jobs.update('1', old => old && { ...old, ...change(old) })),
      watch: () => ask(async jobs => void jobs.live().subscribe(() => {})),
      unsent: () => ask(async (_, peer) => (await peer.outbox()).map(({ state }) => state)),
      async comeBack(forMs = 45_000) {
        await cluster.restart(id)
        await cluster.run(forMs)
      },
      async offline(work: () => Promise<unknown>) {
        cluster.network.isolate(id, true)
        await cluster.run(10_000)
        await work()
        cluster.network.reconnect(id)
        await cluster.run(60_000)
      }
    }
  }

  return {
    cluster,
    office: handleOf(server, 'boss', model),
    /** A page may have another model than the server. */
    async device(role: string, ofPage = model) {
      const user = `user${devices.length}`
      const id = await cluster.client({
        grants: [
          { prefix: `@teams-of:${user}`, read: true, label: `1/${user}` },
          { prefix: '@team:firm', read: true, label: role },
          { prefix: 'jobs:firm', read: true, write: true }
        ]
      })
      devices.push(id)
      return handleOf(id, role, ofPage)
    },
    /** Returns the function that restores. All devices are closed then. */
    backUp() {
      const restore = backUp(cluster, server)
      return () => restore(devices, check)
    }
  }
}
