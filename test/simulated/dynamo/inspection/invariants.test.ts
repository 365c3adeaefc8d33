/**
 * A broken invariant stops the peer. `test/long/fuzz/peer-targets.ts` and `lies.test.ts` show that
 * nothing from outside breaks one.
 */
import { expect, test } from 'vitest'
import { assert, isBrokenInvariant } from '../../../../src/dynamo/core/errors.ts'
import { ada, ben } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'

/** A cluster, and all that ada does from the moment at which she reports a broken invariant. */
async function watchedCluster() {
  const cluster = await guardedCluster()
  await cluster.ask(ada, peer => peer.put('before', null, 'kept', { w: 3 }))
  const stopped = await cluster.ask(ada, async peer => peer.stopped())
  const [errors, afterwards]: [unknown[], unknown[]] = [[], []]
  const note = (peer: string, what: unknown): void => {
    if (peer === ada && errors.length > 0) afterwards.push(what)
  }
  cluster.observer = {
    threw: (_peer, error) => void errors.push(error),
    sent: (from, _to, message) => note(from, message),
    asked: note
  }
  return { cluster, stopped, errors, afterwards }
}

test('a coordinator that breaks an invariant stores and sends nothing of that step, and stops', async () => {
  const { cluster, stopped, errors, afterwards } = await watchedCluster()
  // The write is minted and on its way to the other owners when its batch is put together.
  cluster.member(ada).logs.rowOf = () => {
    assert(false, 'planted')
  }
  expect(await cluster.code(ada, peer => peer.put('cart', null, 'milk'))).toBe('ERR_INTERNAL')
  await cluster.run(5000)
  expect([errors.map(isBrokenInvariant), afterwards]).toEqual([[true], []])
  expect(stopped.snapshot()).toMatchObject({
    code: 'ERR_INTERNAL',
    message: expect.stringMatching(/invariant.*planted/)
  })
  for (const peer of cluster.peers) expect(cluster.keys(peer)).toEqual(['before'])

  cluster.observer = {}
  await cluster.restart(ada)
  await cluster.run(3000)
  await cluster.ask(ada, peer => peer.put('cart', null, 'milk', { w: 3 }))
  expect([await cluster.texts(ada, 'before'), await cluster.texts(ada, 'cart')]).toEqual([
    ['kept'],
    ['milk']
  ])
})

test('an owner that breaks an invariant does not acknowledge the write that has just become durable', async () => {
  const { cluster, stopped, errors, afterwards } = await watchedCluster()
  // Its log is told of a change that it has never numbered.
  const { logs } = cluster.member(ada)
  const { written } = logs
  logs.written = (key, before, after) => written(key, before, after, Number.MAX_SAFE_INTEGER)
  expect(await cluster.code(ben, peer => peer.put('cart', null, 'milk', { w: 3 }))).toBe(
    'ERR_WRITE_QUORUM'
  )
  expect([errors.map(isBrokenInvariant), afterwards]).toEqual([[true], []])
  expect(stopped.snapshot()?.message).toMatch(/no log had numbered/)
  expect(await cluster.texts(ben, 'before')).toEqual(['kept'])
})
