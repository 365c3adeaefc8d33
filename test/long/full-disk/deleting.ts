/** A server fills its disk by itself. It must take every delete, and get the space back. */
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { rmSync, statfsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import { createPeer } from '../../../src/entry/nodejs.ts'

export async function playDeleting(disk: string): Promise<void> {
  const storage = join(disk, 'data')
  const peer = await createPeer({ cluster: 'archive', storage, listen: [], timeoutMs: 60_000 })
  const keys: string[] = []
  /** A running compaction takes space for a moment, so the first refusal need not be the last. */
  const fillTo = async (countMin: number): Promise<void> => {
    for (let refusals = 0; refusals < 3 || keys.length < countMin;) {
      const key = randomUUID()
      try {
        await peer.put(key, null, randomBytes(100_000))
        keys.push(key)
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_QUOTA') throw error
        assert.ok(++refusals < 240, `only ${keys.length} of ${countMin} values found room`)
        await pause(500)
      }
    }
  }
  try {
    await fillTo(500)
    const full = keys.length
    for (const key of keys.splice(0, full / 2)) await peer.update(key, () => undefined)
    await fillTo(full * 0.8)
    console.log(`full with ${full} values; after half were deleted, with ${keys.length}`)
    // Another program leaves enough for a compaction to begin, but not to end.
    const { bavail, bsize } = statfsSync(disk)
    const upload = Buffer.alloc(Math.max(bavail * bsize - 11e6, 0))
    // A running compaction may take some of that first.
    await writeFile(join(disk, 'upload'), upload).catch(() => undefined)
    for (const key of keys.splice(0, 100)) {
      await peer.update(key, () => undefined)
      await pause(30)
    }
    rmSync(join(disk, 'upload'))
    for (const key of keys) assert.equal((await peer.get(key)).values.length, 1)
    console.log('it takes deletes while its compactions lack space, and has lost nothing')
  } finally {
    await peer.stop()
  }
}
