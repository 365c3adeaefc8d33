/**
 * One round of the benchmark of actions. Three servers with folders, two back ends and the devices
 * are real peers in this process, over loopback. Each action adds to a counter.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { z } from 'zod'
import type * as actionsEntry from '../../../src/entry/actions.ts'
import type * as nodejsEntry from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'

const [actionCount, deviceCount] = [Number(process.argv[2]), Number(process.argv[3])]
const release = process.argv[4] ?? ''
const load = (name: string): Promise<unknown> =>
  import(
    release === ''
      ? `../../../src/entry/${name}.ts`
      : pathToFileURL(join(release, `dist/entry/${name}.js`)).href
  )
const { actionGrants, actionsOf, defineAction, serveActions } = (await load(
  'actions'
)) as typeof actionsEntry
const { authorityOf, counter, createKey, createPeer, issueTicket } = (await load(
  'nodejs'
)) as typeof nodejsEntry
/** Longer than a back end waits before it tidies up, so that its CPU time is counted. */
const tidyingMs = 4500
const folder = newFolder('actions')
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
  const action = async (): Promise<unknown> => actions.answer(await actions.send('count', null))
  return { peer, action }
}

async function medianMs(work: () => Promise<unknown>, pauseMs: number): Promise<number> {
  const times: number[] = []
  while (times.length < 31) {
    if (pauseMs > 0) await pause(pauseMs)
    times.push(await timeMs(work))
  }
  return times.toSorted((a, b) => a - b)[15] ?? 0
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
  const [first, second] = [await startDevice('first'), await startDevice('second')]
  const rateOf = async (senders: readonly (typeof first)[]): Promise<number> => {
    const send = async (_: unknown, at: number) => senders[at % senders.length]?.action()
    const all = () => Promise.all(Array.from({ length: actionCount }, send))
    return (1000 * actionCount) / (await timeMs(all))
  }
  // This also warms the code up.
  const ofOneDevice = await rateOf([second])
  await pause(tidyingMs)
  let seen = Promise.withResolvers<void>()
  countsOf(second.peer)
    .live()
    .subscribe(() => seen.resolve())
  const updateMs = await medianMs(async () => {
    seen = Promise.withResolvers()
    await countsOf(first.peer).update('plain', (count = 0) => count + 1)
    await seen.promise
  }, 150)
  const [loneMs, inRowMs] = [await medianMs(first.action, 150), await medianMs(first.action, 0)]
  const devices = [first]
  while (devices.length < deviceCount) devices.push(await startDevice(`user${devices.length}`))
  await pause(tidyingMs)
  const before = process.cpuUsage()
  const ofAll = await rateOf(devices)
  await pause(tidyingMs)
  const { user, system } = process.cpuUsage(before)
  process.send?.({
    'a lone action, ms': loneMs,
    'actions in a row, ms each': inRowMs,
    'an update that a watcher sees, ms': updateMs,
    'a lone action, in such updates': loneMs / updateMs,
    'one device, actions a second': ofOneDevice,
    [`${deviceCount} devices, actions a second`]: ofAll,
    [`${deviceCount} devices, CPU ms for each`]: (user + system) / 1000 / actionCount
  })
} finally {
  for (const peer of peers.toReversed()) await peer.stop()
  await rm(folder, { recursive: true, force: true })
}
process.disconnect?.()
