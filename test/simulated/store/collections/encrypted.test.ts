/** Encrypted collections in a simulated cluster. */
import { describe, expect, test } from 'vitest'
import {
  asContext,
  counter,
  encrypted,
  json,
  record,
  text,
  type EncryptionKey,
  type Peer
} from '../../../../src/entry/public.ts'
import { ada, ben, clusterOf, cutOff, cyd } from '../../../setup/dynamo/cast.ts'

const old = { id: 'old', key: new Uint8Array(32).fill(1) }
const fresh = { id: 'new', key: Buffer.alloc(32, 2).toString('base64url') }
const refused = { code: 'ERR_DECRYPTION', outcome: 'none' }
const notes = (peer: Peer, keys: readonly EncryptionKey[] = [old]) =>
  peer.collection('notes', { of: encrypted(record({ title: text(), likes: counter() }), keys) })
const lists = (peer: Peer, keys: readonly EncryptionKey[] = [old]) =>
  peer.collection('lists', {
    codec: encrypted(json<string[]>(), keys),
    merge: all => all.flat().toSorted()
  })
const themes = (peer: Peer) =>
  peer.collection('themes', { codec: encrypted(json<string>(), [old]), merge: 'last-write-wins' })
const stored = async (peer: Peer, list: string): Promise<Buffer> =>
  Buffer.concat((await peer.get([list, 'a'])).values)

async function onOnePeer(use: (peer: Peer) => Promise<void>): Promise<void> {
  await (await clusterOf(1)).ask(ada, peer => use(peer).then(() => true))
}

describe('encrypted values', () => {
  test('merge as a data type, by a function and by last-write-wins, and no owner holds their text', async () => {
    const cluster = await clusterOf(3)
    await cutOff(cluster, ada)
    for (const at of [ada, ben])
      await cluster.ask(at, async peer => {
        await notes(peer).put('a', { title: 'private', likes: 1 }, { w: 1 })
        await lists(peer).put('a', null, [`private ${at}`], { w: 1 })
        return themes(peer).put('a', null, `private ${at}`, { w: 1 })
      })
    cluster.heal()
    await cluster.run(30_000)
    await cluster.ask(cyd, async peer => {
      expect((await notes(peer).entries()).entries).toEqual([
        { id: 'a', value: { title: 'private', likes: 2 } }
      ])
      expect((await lists(peer).get('a')).value).toEqual(['private ada', 'private ben'])
      expect((await themes(peer).get('a')).value).toBe('private ben')
      for (const list of ['notes', 'lists', 'themes'])
        expect((await stored(peer, list)).includes('private')).toBe(false)
      return true
    })
  })

  test('stay encrypted when concurrent updates are merged and written back', async () => {
    const cluster = await clusterOf(3)
    const all = await Promise.all(
      cluster.peers.map(at => cluster.ask(at, async peer => notes(peer)))
    )
    await cluster.ask(ada, async peer => {
      await Promise.all(
        all.map(each =>
          each.update('a', note => ({ title: 'private', likes: (note?.likes ?? 0) + 1 }))
        )
      )
      expect(await notes(peer).get('a')).toMatchObject({ value: { likes: 3 }, error: undefined })
      return true
    })
  })

  test('are read with an old key and written with the new one', () =>
    onOnePeer(async peer => {
      await notes(peer).put('a', { title: 'tea', likes: 1 })
      await notes(peer, [fresh, old]).update('a', same => same)
      expect((await notes(peer, [fresh]).get('a')).value).toEqual({ title: 'tea', likes: 1 })
      await expect(notes(peer).get('a')).rejects.toMatchObject({
        ...refused,
        details: { keyId: 'new' }
      })
    }))

  test('do not open when a byte is changed, when cut short, as plaintext, or in another entry or cluster', () =>
    onOnePeer(async peer => {
      await lists(peer).put('a', null, ['tea'])
      const bytes = await stored(peer, 'lists')
      expect(bytes).toHaveLength('["tea"]'.length + 42 + old.id.length)
      await peer.put(['lists', 'b'], null, bytes)
      await peer.put(['lists:group', 'a'], null, bytes)
      expect(await lists(peer).entries()).toMatchObject({
        entries: [{ id: 'a' }],
        unreadable: [{ id: 'b', error: refused }]
      })
      await expect(lists(peer).in('group').get('a')).rejects.toMatchObject(refused)
      Object.defineProperty(peer, 'cluster', { value: 'another', configurable: true })
      await expect(lists(peer).get('a')).rejects.toMatchObject(refused)
      Reflect.deleteProperty(peer, 'cluster')
      for (const forged of [
        '["tea"]',
        ...[...bytes].flatMap((byte, at) => [bytes.with(at, byte ^ 1), bytes.subarray(0, at)])
      ]) {
        await peer.update(['lists', 'a'], () => forged)
        await expect(lists(peer).get('a')).rejects.toMatchObject(refused)
      }
    }))

  test('that do not open leave their siblings readable, and no write supersedes them', () =>
    onOnePeer(async peer => {
      await lists(peer).put('a', null, ['mine'])
      await lists(peer, [fresh]).put('a', null, ['theirs'])
      await notes(peer, [fresh]).put('a', { title: 'theirs', likes: 0 })
      const { value, error, context } = await lists(peer).get('a')
      expect({ value, error }).toMatchObject({ value: ['mine'], error: refused })
      await expect(lists(peer).put('a', context, [])).rejects.toMatchObject(refused)
      await expect(lists(peer).put('a', asContext(context.slice()), [])).rejects.toMatchObject({
        class: 'ContextError'
      })
      await expect(lists(peer).delete('a', context)).rejects.toMatchObject(refused)
      await expect(lists(peer).update('a', () => [])).rejects.toMatchObject(refused)
      await expect(notes(peer).put('a', { title: '', likes: 0 })).rejects.toMatchObject(refused)
      await expect(notes(peer).delete('a')).rejects.toMatchObject(refused)
      expect((await lists(peer, [old, fresh]).get('a')).value).toEqual(['mine', 'theirs'])
      expect(await notes(peer, [fresh]).delete('a')).toMatchObject({ existed: true })
      const again = await notes(peer).delete('a')
      expect(again.existed).toBe(false)
      await peer.put(['notes', 'a'], again.context, 'the context can be used')
    }))

  test('count once when a put is retried, and look different when it is made anew', () =>
    onOnePeer(async peer => {
      const { requestId, context } = await lists(peer).put('a', null, ['tea'])
      const before = await stored(peer, 'lists')
      await lists(peer).put('a', null, ['tea'], { requestId })
      expect((await peer.get(['lists', 'a'])).siblings).toMatchObject([{ writer: ada }])
      await lists(peer).put('a', context, ['tea'])
      expect(await stored(peer, 'lists')).not.toEqual(before)
    }))

  test('refuse bad keys without showing them', () => {
    const bad = [
      [],
      old,
      [old, old],
      [null],
      [{ ...old, id: '' }],
      [{ id: 'a', key: 'hunter2' }],
      [{ id: 'a', key: new Uint8Array(32) }]
    ]
    for (const keys of bad)
      expect(() => encrypted(json(), keys as never)).toThrow(
        expect.objectContaining({
          code: 'ERR_OPTIONS',
          message: expect.not.stringContaining('hunter2')
        })
      )
  })
})
