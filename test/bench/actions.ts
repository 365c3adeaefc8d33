/**
 * `npm run bench -- actions [--actions 500] [--devices 100]`: actions a second and the time to an
 * answer, beside a plain `update` of the same counter. Three servers with folders, two back ends
 * and the devices are real peers in one process, over loopback.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { z } from 'zod'
import { actionGrants, actionsOf, defineAction, serveActions } from '../../src/entry/actions.ts'
import {
  authorityOf,
  counter,
  createKey,
  createPeer,
  issueTicket,
  type Peer,
  type PeerOptions
} from '../../src/entry/nodejs.ts'

const { values } = parseArgs({
  options: {
    actions: { type: 'string', default: '500' },
    devices: { type: 'string', default: '100' }
  }
})
const [actionCount, deviceCount] = [Number(values.actions), Number(values.devices)]
const folder = await mkdtemp(join(tmpdir(), 'dynamesh-actions-'))
const [cluster, key] = ['actions', createKey()]
const peers: Peer[] = []
const countsOf = (peer: Peer) => peer.collection('counts', { of: counter() })

async function start(options: Partial<PeerOptions>): Promise<Peer> {
  const peer = await createPeer({
    cluster,
    authority: authorityOf(key),
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }),
    storage: 'memory',
    listen: [],
    timeoutMs: 60_000,
    join: peers.slice(0, 3).flatMap(each => each.status().addresses),
    ...options
  })
  peers.push(peer)
  return peer
}

async function startDevice(user: string) {
  const grants = [{ prefix: 'counts', read: true, write: true }]
  const peer = await start({
    ticket: ({ peerId }) =>
      issueTicket(key, { cluster, peerId, grants: [...grants, ...actionGrants(user, peerId)] })
  })
  const actions = actionsOf(peer, user)
  return {
    action: async (): Promise<unknown> => actions.answer(await actions.send('count', null)),
    update: (): Promise<unknown> =>
      countsOf(peer)
        .in(user)
        .update('plain', (count = 0) => count + 1)
  }
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const sinceMs = performance.now()
  await work()
  return performance.now() - sinceMs
}

try {
  for (const name of ['a', 'b', 'c'])
    await start({ storage: join(folder, name), listen: ['/ip4/127.0.0.1/tcp/0'] })
  while (peers.some(peer => peer.status().state !== 'up')) await pause(50)
  for (const peer of [await start({ weight: 0 }), await start({ weight: 0 })]) {
    const count = defineAction({
      input: z.null(),
      decide: () => null,
      apply: (_plan, { update, user }) =>
        update(countsOf(peer).in(user), 'acted', (old = 0) => old + 1)
    })
    serveActions(peer, { count })
  }
  const first = await startDevice('first')
  const devices = [first]
  while (devices.length < deviceCount) devices.push(await startDevice(`user${devices.length}`))
  const table: Record<string, Record<string, number>> = {}
  for (const kind of ['action', 'update'] as const) {
    const times: number[] = []
    while (times.length < 30) times.push(await timeMs(first[kind]))
    const rateOf = async (senders: typeof devices): Promise<number> => {
      const all = () =>
        Promise.all(
          Array.from({ length: actionCount }, async (_, at) =>
            senders[at % senders.length]?.[kind]()
          )
        )
      return Math.round((1000 * actionCount) / (await timeMs(all)))
    }
    table[kind] = {
      'one at a time, p50 ms': Math.round(times.toSorted((a, b) => a - b)[15] ?? 0),
      'one device, a second': await rateOf([first]),
      [`${deviceCount} devices, a second`]: await rateOf(devices)
    }
  }
  console.table(table)
} finally {
  for (const peer of peers.toReversed()) await peer.stop()
  await rm(folder, { recursive: true, force: true })
}
