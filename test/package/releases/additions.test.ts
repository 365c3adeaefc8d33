/** The rows, markers and annotations that 0.11.0 has added keep their meaning. */
import { execFileSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { EntryLocks } from '../../../src/app/erasure/entry-locks.ts'
import { createPeer, record, text, type Peer } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { releasesFolder } from '../../setup/releases/fixtures.ts'
import { loopback } from '../../setup/releases/servers.ts'
import {
  codeExpiresAt,
  customersOf,
  deploy,
  epochsOf,
  oldItemsOf,
  roomsOf,
  startClient,
  tagsOf,
  tasksOf,
  type Additions
} from './additions.ts'
import { putClockBack } from './earlier-clock.ts'
import { startServer } from './team.ts'

const names = globSync('*/additions.json', { cwd: releasesFolder }).map(file => dirname(file))

describe.each(names)('the additions of %s', name => {
  const fileOf = (file: string): string => join(releasesFolder, name, file)
  const saved = JSON.parse(readFileSync(fileOf('additions.json'), 'utf8')) as Additions

  /** Returns the path of a new copy of this folder. */
  async function unpack(folder: string): Promise<string> {
    const copy = await temporaryFolder()
    const path = `additions/${folder}`
    execFileSync('tar', ['--no-same-owner', '-xzf', fileOf('additions.tar.gz'), '-C', copy, path])
    return join(copy, path)
  }

  const member = async (folder: string, relays: readonly string[] = []): Promise<Peer> =>
    createPeer({ ...saved.group, storage: await unpack(folder), listen: [], relays })

  test('a value has its conflict with both writers, and the fields that its upgrade reads', async () => {
    await using ada = await member('ada')
    const { value, conflicts } = await tasksOf(ada).get('renamed')
    const [lostAt, shownAt] = saved.renamedAt
    expect(value).toEqual({ title: 'Oat milk', hours: 2 })
    expect(conflicts?.title).toMatchObject([
      {
        value: 'Soy milk',
        writer: saved.peerIds.ada,
        wallTimeMs: lostAt,
        shown: { writer: saved.peerIds.ben, wallTimeMs: shownAt }
      }
    ])
    expect((await roomsOf(ada).get('flat')).conflicts?.['hall']).toMatchObject([
      { value: 'Lobby', writer: saved.peerIds.ada, shown: { writer: saved.peerIds.ben } }
    ])
    await expect(oldItemsOf(ada).update('tea', () => ({ shop: 'mall' }))).rejects.toMatchObject({
      code: 'ERR_STORE_VERSION'
    })
  })

  test("Ada's dismissal, expiry and moves meet Ben's delete and edits", async () => {
    putClockBack(saved.savedAtMs)
    const relay = await startRelay({ port: 0 })
    onTestFinished(() => relay.stop())
    await using ada = await member('ada', [relay.url])
    await using ben = await member('ben', [relay.url])
    const shownBy = async (peer: Peer) => {
      const code = await tasksOf(peer).get('code')
      const places = [tasksOf(peer), tagsOf(peer)].flatMap(list => [list, list.in('done')])
      return {
        dismissed: (await tasksOf(peer).get('dismissed')).value,
        code: [code.value, code.expiresAt],
        moved: await Promise.all(places.map(async list => (await list.get('moved')).value))
      }
    }
    for (const peer of [ada, ben])
      await expect
        .poll(() => shownBy(peer))
        .toEqual({
          dismissed: undefined,
          code: [{ title: 'Door', hours: 2 }, codeExpiresAt],
          moved: [undefined, { title: 'Rice milk', hours: 1 }, undefined, ['cold', 'fresh']]
        })
  })

  test('a newcomer still does not know the keys that he lacks', async () => {
    await using newcomer = await member('newcomer')
    expect((await customersOf(newcomer).get('own')).value).toBe('Cara')
    await expect(customersOf(newcomer).get('other', { timeoutMs: 100 })).rejects.toMatchObject({
      code: 'ERR_NOT_KNOWN_YET'
    })
  })

  test('the writes of a merged storage still count as made on its device', async () => {
    await using merged = await member('merged')
    expect((await epochsOf(merged)).slice(1)).toEqual(saved.mergedEpochs)
  })

  test('a redirect arrives, an erased entry stays locked, and a dropped field is known', async () => {
    putClockBack(saved.savedAtMs)
    await using server = await startServer(saved.key, await unpack('server'), { listen: loopback })
    await EntryLocks.of(server).loaded
    await using client = await startClient(saved.key, await unpack('client'), server)
    // A client redirects its edit once it has opened the collection.
    tasksOf(client)
    await expect
      .poll(async () => (await tasksOf(server).get('home')).value?.title)
      .toBe('Rice milk')
    await expect
      .poll(() =>
        client
          .refused()
          .snapshot()
          .map(({ error }) => error.message)
      )
      .toEqual([expect.stringContaining('has been erased')])
    expect(await customersOf(server).keys()).toEqual([])
    expect((await deploy(server, record({ title: text() }))).get('jobs')).toMatchObject([
      { path: ['colour'], noAdd: ['guest'], noEdit: ['guest'] }
    ])
  })
})
