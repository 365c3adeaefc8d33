/**
 * The budgets of a page. `npm run bench -- size` prints the figures, also the total, which has no
 * budget.
 */
import { expect, test } from 'vitest'
import { budgetBytes, bundleSize, sizedApp } from '../setup/bundle-size.ts'

const app = await bundleSize(sizedApp, 'with dependencies')

test('an app draws after at most 106.5 kB of the store, dependencies included', () => {
  const { first, all } = app
  expect(first).toBeLessThanOrEqual(budgetBytes.firstDraw)
  expect(all).toBeGreaterThan(2 * first)
})

test('a client loads nothing that only members need', () => {
  const having = (part: RegExp): readonly string[] =>
    app.clientFiles.filter(file => part.test(file))
  expect(having(/protocol\/roles\/client-peer/)).toHaveLength(1)
  expect(having(/@libp2p\/(webrtc|circuit-relay-v2|gossipsub|identify)\//)).toEqual([])
  expect(having(/libp2p\/(mesh|gossip|relay)|scrypt/)).toEqual([])
  expect(having(/src\/dynamo\/core\/merkle\/(merkle-trie|trie-node)/)).toEqual([])
  expect(having(/src\/dynamo\/protocol\/(handoff\/|inspection\/|roles\/member)/)).toEqual([])
  expect(
    having(
      /src\/dynamo\/protocol\/.*(-server|\/replica|put-coordinator|anti-entropy|key-index)\.ts/
    )
  ).toEqual([])
  expect(
    having(/src\/dynamo\/protocol\/.*\/(admission-control|reserves|settling|view-notifier)\.ts/)
  ).toEqual([])
  expect(
    having(
      /\/(rights|operator|hosting|gossip|evictions|read-repair|hello-seal|limits\/members)\.ts/
    )
  ).toEqual([])
  expect(having(/libp2p\/(listening|own-addresses|ice|admission\/entrance)\.ts/)).toEqual([])
  expect(
    having(/src\/store\/.*\/(import|backup-reader|expiry|gateway|revoking|space-reclaimer)\.ts/)
  ).toEqual([])
})

test('a client has four scripts, so the engine needs no further connection over HTTP/1.1', () => {
  expect(app.clientScripts).toBeLessThanOrEqual(4)
})

test('a member without the option mailbox has two more scripts, and no code of mailboxes', () => {
  expect(app.memberFiles.filter(file => file.endsWith('/member-peer.ts'))).toHaveLength(1)
  const ofMailboxes = /src\/(store|adapters)\/mailbox\/|\/fflate\//
  expect(app.memberFiles.filter(file => ofMailboxes.test(file))).toEqual([])
  expect(app.memberScripts).toBe(app.clientScripts + 2)
})

test('our code in dynamesh/core has at most 12.5 kB', async () => {
  expect((await bundleSize('src/entry/core.ts', 'ours')).all).toBeLessThanOrEqual(budgetBytes.core)
})
