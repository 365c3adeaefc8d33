/**
 * Request ids that callers make themselves: all 32 digits count, and a retry counts once, also
 * across an upgrade.
 */
import { describe, expect, test } from 'vitest'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { StoreError } from '../../../../src/dynamo/core/errors.ts'
import { requestOf, type PeerId, type RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { namedAttemptsMax, supersededWritesMax } from '../../../../src/dynamo/core/limits.ts'
import { retryIdOf } from '../../../../src/dynamo/core/request-names.ts'
import {
  counter,
  encrypted,
  flag,
  json,
  record,
  text,
  type Peer,
  type UpdateChange
} from '../../../../src/entry/public.ts'
import { ada, aRequest, ben, clusterOf, cutOff, cyd } from '../../../setup/dynamo/cast.ts'
import { guardedCluster } from '../../authority.ts'

const start = '0123456789abcdef01234567'
const ends = [
  '00000000',
  '00000001',
  '00000002',
  '00000010',
  '00ffffff',
  '01000000',
  '80000000',
  '6b2f91c4',
  'ffffffff'
]
const ids = ends.map(end => start + end)
const increment: UpdateChange = (_values, siblings) =>
  `${Math.max(0, ...siblings.map(({ text }) => Number(text ?? 0))) + 1}`
const textsOf = async (peer: Peer, key: string): Promise<readonly unknown[]> =>
  (await peer.get(key)).texts

describe('ids that differ only in their last 8 digits', () => {
  test('are different updates, and each counts once when it is repeated through another peer', async () => {
    const cluster = await clusterOf(3)
    for (const peer of [ada, ben])
      for (const requestId of ids)
        await cluster.ask(peer, asked => asked.update('n', increment, { requestId }))
    expect(await cluster.ask(cyd, peer => textsOf(peer, 'n'))).toEqual([`${ids.length}`])
  })

  test('are different puts of one value, and different deletes', async () => {
    const cluster = await clusterOf(3)
    await cluster.ask(ada, async peer => {
      for (const requestId of [...ids, ...ids]) await peer.put('same', null, 'value', { requestId })
      expect(await textsOf(peer, 'same')).toHaveLength(ids.length)
      for (const requestId of ids) {
        const { context } = await peer.put('gone', null, 'value')
        await peer.delete('gone', context, { requestId })
        expect(await textsOf(peer, 'gone')).toEqual([])
      }
      await peer.update('gone', increment, { requestId: `${start}77777777` })
      expect(await textsOf(peer, 'gone')).toEqual(['1'])
    })
  })

  test('are different writes when they begin like an id that a peer has made', async () => {
    const cluster = await clusterOf(3)
    const { requestId } = await cluster.ask(ada, peer => peer.update('n', increment))
    await cluster.ask(ben, peer => peer.update('n', increment, { requestId }))
    await cluster.ask(ben, peer =>
      peer.update('n', increment, { requestId: `${requestId.slice(0, 24)}77777777` })
    )
    expect(await cluster.ask(cyd, peer => textsOf(peer, 'n'))).toEqual(['2'])
  })

  test('are different edits of a data type, and different puts of an encrypted value', async () => {
    const cluster = await clusterOf(3)
    await cluster.ask(ada, async peer => {
      const likes = peer.collection('likes', { of: counter() })
      const codec = encrypted(json<number>(), [{ id: 'a', key: new Uint8Array(32).fill(7) }])
      const secrets = peer.collection('secrets', { codec, merge: all => all.length })
      for (const requestId of [...ids, ...ids]) {
        await likes.update('post', (count = 0) => count + 1, { requestId })
        const written = await secrets.put('a', null, 1, { requestId })
        await secrets.put('a', null, 1, { requestId: written.requestId })
      }
      expect([(await likes.get('post')).value, (await secrets.get('a')).value]).toEqual([
        ids.length,
        ids.length
      ])
    })
  })
})

test('an update with an id of its own counts once after more writes than its key lists', async () => {
  const cluster = await clusterOf(1)
  const requestId = `${start}00000001`
  await cluster.ask(ada, async peer => {
    await peer.update('n', increment, { requestId })
    for (let more = 0; more < supersededWritesMax + 5; more++) await peer.update('n', increment)
    await peer.update('n', increment, { requestId })
    expect(await textsOf(peer, 'n')).toEqual([`${supersededWritesMax + 6}`])
  })
})

test.each([false, true])(
  'a value that has an edit does not take it again, though its key has forgotten it (encrypted: %s)',
  async isEncrypted => {
    const cluster = await clusterOf(1)
    const type = record({ done: flag(), title: text() })
    const of = isEncrypted ? encrypted(type, [{ id: 'a', key: new Uint8Array(32).fill(7) }]) : type
    const toggle = (peer: Peer) =>
      peer
        .collection('tasks', { of })
        .update('t', task => ({ title: '', ...task, done: task?.done !== true }), {
          requestId: `${start}00000001`
        })
    await cluster.ask(ada, async peer => {
      await toggle(peer)
      for (let more = 0; more < supersededWritesMax + 5; more++)
        await peer
          .collection('tasks', { of })
          .update('t', task => task && { ...task, title: `${more}` })
    })
    await cluster.restart(ada)
    await cluster.ask(ada, toggle)
    expect(
      (await cluster.ask(ada, peer => peer.collection('tasks', { of }).get('t'))).value?.done
    ).toBe(true)
  }
)

test('a worker that runs its jobs again after a restart counts each once, also those whose notes the value has dropped', async () => {
  const cluster = await clusterOf(1)
  const jobs = Array.from({ length: 3 * namedAttemptsMax }, (_, job) => `${job}`.padStart(32, '0'))
  const done = (peer: Peer) => peer.collection('done', { of: counter() })
  const work = async (peer: Peer): Promise<void> => {
    for (const requestId of jobs)
      await done(peer).update('jobs', (count = 0) => count + 1, { requestId })
  }
  await cluster.ask(ada, work)
  await cluster.restart(ada)
  await cluster.ask(ada, work)
  expect((await cluster.ask(ada, peer => done(peer).get('jobs'))).value).toBe(jobs.length)
})

test('the error of an update has an id that begins like the stored one, which is all that a peer of 817c4ac looks at', async () => {
  const cluster = await clusterOf(3)
  cluster.withholds = ({ message }, from) => from === ada && message.type === 'replicate'
  const failing = cluster.ask(ada, peer =>
    peer.update('n', increment, { w: 3, requestId: `${start}00000001` })
  )
  const { details } = (await failing.catch((error: unknown) => error)) as StoreError
  cluster.withholds = () => false
  expect(details['requestId']).toBe(
    retryIdOf(cluster.copy(ada, 'n')?.siblings[0]?.request as RequestId)
  )
  await cluster.settle()
  await cluster.ask(ben, peer => peer.update('n', increment))
  await cluster.ask(cyd, peer =>
    peer.update('n', increment, { requestId: String(details['requestId']) })
  )
  expect(await cluster.ask(cyd, peer => textsOf(peer, 'n'))).toEqual(['2'])
})

describe('after a first attempt that is stored as 817c4ac stored it', () => {
  /**
   * That release replaced the last 8 digits by the checksum of the value. Such an id is still
   * stored as it is.
   */
  const asStored = (id: string, text: string): string =>
    requestOf(id as RequestId, encodeUtf8(text))

  test.each(['6b2f91c4', '00000000'])(
    'an update or delete that is retried with the id that ends in %s counts once',
    async end => {
      const cluster = await clusterOf(3)
      const requestId = start + end
      await cluster.ask(ada, async peer => {
        await peer.put('updated', null, '1', { requestId: asStored(requestId, '1') })
        await peer.put('deleted', null, 'old')
        await peer.delete('deleted', null, {
          force: true,
          requestId: retryIdOf(requestId as RequestId)
        })
        await peer.update('deleted', () => 'new')
      })
      await cluster.ask(ben, async peer => {
        await peer.update('updated', increment, { requestId })
        await peer.delete('deleted', null, { force: true, requestId })
        expect(await Promise.all(['updated', 'deleted'].map(key => textsOf(peer, key)))).toEqual([
          ['1'],
          ['new']
        ])
      })
    }
  )

  test('a put that is retried with the id of its result or error counts once', async () => {
    const cluster = await clusterOf(3)
    const requestId = asStored(`${start}6b2f91c4`, '1')
    for (const peer of [ada, ben])
      await cluster.ask(peer, asked => asked.put('n', null, '1', { requestId }))
    expect((await cluster.ask(cyd, peer => peer.get('n'))).siblings).toMatchObject([{ requestId }])
  })

  test('a counter in the last digits goes on counting', async () => {
    const cluster = await clusterOf(3)
    await cluster.ask(ada, async peer => {
      await peer.put('n', null, '1', { requestId: asStored(`${start}00000001`, '1') })
      for (const end of ['00000002', '00000003'])
        await peer.update('n', increment, { requestId: start + end })
      expect(await textsOf(peer, 'n')).toEqual(['3'])
    })
  })
})

describe('an update that is retried through another peer, which is cut off from its first attempt', () => {
  const posts = (peer: Peer) =>
    peer.collection('posts', { of: record({ likes: counter(), title: text() }) })
  const like = (peer: Peer, options = {}) =>
    posts(peer).update('p', post => post && { ...post, likes: post.likes + 1 }, options)
  const requestId = `${start}6b2f91c4`

  /**
   * Ada is alone, and does this before her attempt. Ben does that after his. Returns the post after
   * they have met, and after an edit.
   */
  async function postsAfter(
    before: (peer: Peer) => Promise<unknown>,
    after: (peer: Peer) => Promise<unknown>
  ): Promise<unknown[]> {
    const cluster = await clusterOf(3)
    await cluster.ask(ada, peer => posts(peer).put('p', { likes: 10, title: 'old' }, { w: 3 }))
    await cutOff(cluster, ada)
    await cluster.ask(ada, before)
    await cluster.ask(ada, peer => like(peer, { requestId, ...alone }))
    await cluster.ask(ben, peer => like(peer, { requestId }))
    await cluster.ask(ben, after)
    cluster.heal()
    await cluster.settle()
    const read = async (): Promise<unknown> =>
      (await cluster.ask(cyd, peer => posts(peer).get('p'))).value
    const met = await read()
    await cluster.ask(ada, peer => like(peer))
    return [met, await read()]
  }
  const alone = { r: 1, w: 1 }
  const nothing = async (): Promise<void> => undefined

  test('counts once', async () => {
    expect(await postsAfter(nothing, nothing)).toMatchObject([{ likes: 11 }, { likes: 12 }])
  })

  test('counts once if the retry was edited further', async () => {
    expect(await postsAfter(nothing, peer => like(peer).then(() => like(peer)))).toMatchObject([
      { likes: 13 },
      { likes: 14 }
    ])
  })

  test('counts once if both attempts were mixed with other edits', async () => {
    const likeMany = async (peer: Peer): Promise<void> => {
      for (let more = 0; more <= supersededWritesMax; more++) await like(peer)
    }
    const likes = 13 + supersededWritesMax
    expect(await postsAfter(peer => like(peer, alone), likeMany)).toMatchObject([
      { likes },
      { likes: likes + 1 }
    ])
  })

  test('counts once if its id comes from the error of the first attempt, and both sides go on', async () => {
    const cluster = await clusterOf(3)
    await cluster.ask(ada, peer => posts(peer).put('p', { likes: 10, title: 'old' }, { w: 3 }))
    cluster.partition([ada], [ben, cyd])
    const { outcome, details } = (await cluster
      .ask(ada, peer => like(peer, { r: 1, w: 2 }))
      .catch((error: unknown) => error)) as StoreError
    expect(outcome).toBe('indeterminate')
    await cluster.ask(ben, peer => like(peer, { requestId: details['requestId'] }))
    for (const name of [ada, ben, ada, ben]) await cluster.ask(name, peer => like(peer, alone))
    cluster.heal()
    await cluster.settle()
    expect((await cluster.ask(cyd, peer => posts(peer).get('p'))).value?.likes).toBe(15)
  })

  test('counts once, and loses no edit that only the first attempt has', async () => {
    const rename = (peer: Peer) =>
      posts(peer).update('p', post => post && { ...post, title: 'new' }, alone)
    expect(await postsAfter(rename, nothing)).toEqual(
      [11, 12].map(likes => ({ likes, title: 'new' }))
    )
  })
})

// The first attempt was made to a newer value than the repetition. So what builds on the repetition
// has not seen all that it contains.
test.each([
  { when: 'before the answer', lost: ['put-result'], isReloaded: false },
  { when: 'after the answer', lost: [], isReloaded: false },
  { when: 'after a reload', lost: [], isReloaded: true }
])(
  'an edit on top of a repetition does not replace the first attempt, $when',
  async ({ lost, isReloaded }) => {
    const cluster = await guardedCluster(1)
    const device = await cluster.client(() => ({
      grants: [{ prefix: 'jobs', read: true, write: true }]
    }))
    const jobs = (peer: Peer) => peer.collection('jobs', { of: counter() })
    const add = (at: PeerId, by: number, options = {}) =>
      cluster.ask(at, peer => jobs(peer).update('done', (done = 0) => done + by, options))
    await add(device, 1)
    await cutOff(cluster, device)
    await add(ada, 10)
    for (const at of [ada, device]) await add(at, 100, { requestId: aRequest(7) })
    cluster.withholds = ({ message }) => ['fetched', ...lost].includes(message.type)
    cluster.heal()
    await cluster.run(15_000)
    if (isReloaded) {
      await cluster.stop(device)
      cluster.start(device)
    }
    await add(device, 1000)
    cluster.withholds = () => false
    await cluster.run(60_000)
    expect(await cluster.ask(ada, async peer => (await jobs(peer).get('done')).value)).toBe(1111)
  }
)
