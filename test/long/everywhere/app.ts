/**
 * The application that every bundler builds and every browser runs. It posts its result to the URL
 * in `?report`.
 */
import { createPeer, type Peer } from 'dynamesh'

export function smoke(): void {
  const query = new URLSearchParams(location.search)
  const report = (body: string | undefined) =>
    body === undefined
      ? undefined
      : fetch(query.get('report') ?? '', { method: 'POST', mode: 'no-cors', body })
  void visit(query).then(report, (error: unknown) =>
    report(`FAILED: ${String(error)}\n${(error as Error).stack ?? ''}`)
  )
}

function check(what: string, found: unknown, expected: unknown): void {
  if (found !== expected)
    throw new Error(`${what}: ${String(found)} instead of ${String(expected)}`)
}

/** The first visit reads and writes. The second finds the data without a network. */
async function visit(query: URLSearchParams): Promise<string | undefined> {
  const options = {
    cluster: 'shop',
    secret: query.get('secret') ?? '',
    join: query.get('join') ?? '',
    timeoutMs: 30_000,
    settleMs: 0
  }
  const peer = await createPeer({ ...options, storage: 'shop-data' })
  if (query.has('peer')) {
    check('the peer after a reload', peer.peerId, query.get('peer'))
    peer.cutNetwork(true)
    check('the cart while offline', (await peer.get('cart')).texts.join(), 'milk, eggs')
    return `ok; to another page's peer: ${query.get('link') ?? ''}`
  }
  await checkFence()
  await checkPages()
  const sharing = await createPeer({ ...options, storage: 'shop-data' })
  check('the peer of a second caller', sharing.peerId, peer.peerId)
  const { texts, context } = await sharing.get('cart')
  check("the edge peer's cart", texts.join(), 'milk')
  check('the write is durable', (await sharing.put('cart', context, 'milk, eggs')).durable, true)
  const other = await createPeer({ ...options, storage: 'memory' })
  query.set('link', await link(other, peer))
  query.set('peer', peer.peerId)
  location.search = query.toString()
  return undefined
}

/**
 * Not a static import: Next.js also builds this file for the server, whose entry has no IndexedDB.
 */
function browserEntry(): Promise<typeof import('../../../src/entry/browser-split.ts')> {
  return import('dynamesh') as never
}

/** Browsers differ in when they abort a transaction, and fencing depends on it. */
async function checkFence(): Promise<void> {
  const { indexedDbStorage } = await browserEntry()
  const [old, next, key] = [indexedDbStorage('fence'), indexedDbStorage('fence'), Uint8Array.of(1)]
  await old.open()
  await navigator.locks.request('dynamesh:fence', { steal: true }, () => undefined)
  await next.open()
  const [write] = await Promise.allSettled([old.write([{ type: 'put', key, value: key }])])
  check('the write of a fenced tab', write.status, 'rejected')
  check('the row of a fenced tab', (await next.read([key]))[0], undefined)
}

/** Writes enough for checkpoints, and reads it from the pages in both directions. */
async function checkPages(): Promise<void> {
  const storage = (await browserEntry()).indexedDbStorage('pages')
  const row = (number: number) => ({
    key: Uint8Array.of(number >> 8, number),
    value: new Uint8Array(number % 50 === 0 ? 3000 : 900).fill(number)
  })
  await storage.open()
  for (let first = 0; first < 60; first++)
    await storage.write(
      Array.from({ length: 100 }, (_, index) => ({ type: 'put', ...row(index * 60 + first) }))
    )
  await storage.close()
  await storage.open()
  check('a row of a page', (await storage.read([row(61).key]))[0]?.join(), row(61).value.join())
  for (const isBackwards of [false, true]) {
    let count = 0
    for await (const { key } of storage.scan({ prefix: new Uint8Array(), isBackwards }))
      check('the next key', key.join(), row(isBackwards ? 5999 - count++ : count++).key.join())
    check('the rows of a scan', count, 6000)
  }
}

/** Waits for a direct link, or for a relayed one where there is no WebRTC. */
function link(from: Peer, to: Peer): Promise<string> {
  return new Promise(resolve => {
    setInterval(() => {
      const { way, obstacle } = from.status().links.find(({ peer }) => peer === to.peerId) ?? {}
      if (way === 'direct') resolve('WebRTC')
      if (way === 'relayed' && obstacle?.reason === 'no-webrtc')
        resolve(`relayed. ${obstacle.message}`)
    }, 100)
  })
}
