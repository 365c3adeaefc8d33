/**
 * A device sends a write long after the owners have replaced or deleted it. Either it had missed
 * the acknowledgement, or its folder was restored from a copy that has the write as unsent.
 */
import { describe, expect, test } from 'vitest'
import { supersededWritesMax, valueBytesMax } from '../../../../src/dynamo/core/limits.ts'
import { ada, cutOff } from '../../../setup/dynamo/cast.ts'
import { backupOf, deliver, edit, kinds, loseReplies, texts, type Scene } from '../device-scenes.ts'

const many = supersededWritesMax + 4
const key = 'u:note'

/** What becomes of the key in the end, and what it must then go on showing. */
const endings: Readonly<Record<string, (scene: Scene) => Promise<readonly string[]>>> = {
  replaced: async ({ cluster }) => {
    await cluster.ask(ada, peer => peer.update(key, () => 'last'))
    return ['last']
  },
  'replaced by a large value': async ({ cluster }) => {
    const large = 'x'.repeat(valueBytesMax / 2)
    await cluster.ask(ada, peer => peer.update(key, () => large))
    await cluster.stop(ada)
    await cluster.restart(ada)
    return [large]
  },
  deleted: async ({ cluster }) => {
    await cluster.ask(ada, peer => peer.delete(key, null, { force: true }))
    return []
  },
  'deleted and reaped': async ({ cluster, device }) => {
    await cluster.ask(ada, peer => peer.delete(key, null, { force: true }))
    if (cluster.peer(ada).ringPeer?.view.get(device) !== undefined)
      await cluster.ask(ada, peer => peer.evict(device, { force: true }))
    expect(await cluster.runUntil(() => !cluster.keys(ada).includes(key), 900_000)).toBe(true)
    return []
  }
}

async function goOffline({ cluster, device }: Scene): Promise<void> {
  await cluster.ask(device, peer => peer.put(key, null, 'first'))
  await cutOff(cluster, device)
}

/** A running server remembers more writes than the key does. */
async function restartServer({ cluster }: Scene): Promise<void> {
  await cluster.stop(ada)
  await cluster.restart(ada)
}

/** Copies the device's folder, and returns a function that starts the device on that copy. */
function copyFolder({ cluster, device }: Scene): () => Promise<void> {
  const { storage } = cluster.peer(device)
  const copy = storage.snapshot()
  return async () => {
    storage.restore(copy)
    await cluster.restart(device)
  }
}

async function reload({ cluster, device }: Scene): Promise<void> {
  await cluster.stop(device)
  await cluster.restart(device)
}

async function expectEverywhere(scene: Scene, values: readonly string[]): Promise<void> {
  await deliver(scene)
  await scene.cluster.run(5000)
  for (const peer of [ada, scene.device])
    expect(await texts(scene.cluster, peer, key)).toEqual(values)
}

describe.each(Object.entries(kinds))('%s', (_kind, kind) => {
  const begin = () => kind({ tombstoneGraceMs: 60_000, trace: false })

  describe.each(Object.entries(endings))(
    'does not bring back a value that was %s',
    (_ending, end) => {
      test('if it was closed before the acknowledgement, and others wrote on', async () => {
        const scene = await begin()
        const { cluster, device } = scene
        loseReplies(scene)
        await cluster.ask(device, peer => peer.put(key, null, 'old'))
        expect(cluster.copyValues(ada, key)).toEqual(['old'])
        cluster.crash(device)
        await edit(cluster, ada, key, many)
        const values = await end(scene)
        await restartServer(scene)
        await cluster.restart(device)
        await expectEverywhere(scene, values)
      })

      test('from a copy of its folder, after many offline edits, reloads and online edits', async () => {
        const scene = await begin()
        const { cluster, device } = scene
        await goOffline(scene)
        await edit(cluster, device, key, 3)
        const restore = copyFolder(scene)
        for (let run = 0; run < 4; run++) {
          await edit(cluster, device, key, many)
          await reload(scene)
        }
        await deliver(scene)
        await edit(cluster, device, key, many)
        await cluster.stop(device)
        const values = await end(scene)
        await restartServer(scene)
        await restore()
        await expectEverywhere(scene, values)
      })
    }
  )

  test('brings nothing back if it crashed before it had stored the acknowledgement of its last write but one', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    cluster.network.clog(ada, device, 300)
    await cluster.ask(device, async peer => void peer.put(key, null, 'old'))
    await cluster.run(200)
    const restore = copyFolder(scene)
    await cluster.run(1000)
    await edit(cluster, device, key, 1)
    cluster.crash(device)
    await edit(cluster, ada, key, many)
    await cluster.ask(ada, peer => peer.delete(key, null, { force: true }))
    await restartServer(scene)
    await restore()
    await expectEverywhere(scene, [])
  })

  test('undoes nothing with a backup of a write that had arrived unanswered', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    loseReplies(scene)
    await cluster.ask(device, peer => peer.put(key, null, 'old'))
    const backup = await backupOf(scene)
    cluster.crash(device)
    await edit(cluster, ada, key, many)
    await cluster.ask(ada, peer => peer.delete(key, null, { force: true }))
    await cluster.ask(ada, peer => peer.import(backup))
    expect(await texts(cluster, ada, key)).toEqual([])
  })

  test('delivers the later edits of its folder after an earlier copy has delivered its own', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await goOffline(scene)
    await edit(cluster, device, key, 2)
    const restoreEarlier = copyFolder(scene)
    await edit(cluster, device, key, 3)
    const restoreLater = copyFolder(scene)
    await cluster.stop(device)
    await restoreEarlier()
    await expectEverywhere(scene, ['edit 2'])
    await cluster.stop(device)
    await restoreLater()
    await expectEverywhere(scene, ['edit 3'])
  })

  test('delivers an edit that it makes on a restored copy, although its other life made more', async () => {
    const scene = await begin()
    const { cluster, device } = scene
    await goOffline(scene)
    await edit(cluster, device, key, 2)
    const restore = copyFolder(scene)
    await cluster.run(60_000)
    await edit(cluster, device, key, many)
    await deliver(scene)
    await cutOff(cluster, device)
    await cluster.stop(device)
    await restore()
    await cluster.ask(device, peer => peer.update(key, () => 'after the restore'))
    await reload(scene)
    await expectEverywhere(scene, ['after the restore', `edit ${many}`])
  })
})
