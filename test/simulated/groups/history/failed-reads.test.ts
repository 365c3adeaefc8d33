/** An erasure that resolves has erased, so it fails if the disk does not give it what it must read. */
import { expect, test } from 'vitest'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { isStoreError, moveEntry } from '../../../../src/entry/public.ts'
import { family, milk } from './family.ts'

/** A read is tried again, so a disk must fail this often in a row before a caller notices. */
const failuresInRow = 8

test.for(['emptyBin', 'erase'])(
  '%s leaves nothing or fails, whenever the disk does',
  async call => {
    const { world, ada, run, offline, pass } = await family()
    const { items } = await offline(ada)
    await run(items.in('attic').put('bank', { ...milk, title: 'PIN 4711' }))
    await pass(10)
    await run(moveEntry(items.in('attic'), 'bank', { to: items }))
    await run(items.delete('bank'))
    await world.closeAll(1000)
    const { storage } = world.cluster.peer(ada.host)
    const disk = storage.snapshot()
    const outcomes = new Set<string>()
    // The last run makes fewer reads than `first`, so its disk does not fail.
    for (let first = 1, reads = 0; first <= reads + 1; first++) {
      ada.crash()
      storage.restore(disk)
      const { past } = await offline(ada)
      await pass(10_000)
      reads = 0
      storage.onAsked = ({ kind }) => {
        if (kind !== 'write' && ++reads === first) storage.failuresLeft = failuresInRow
      }
      const outcome = await run(call === 'erase' ? past.erase('bank') : past.emptyBin()).then(
        () =>
          storage.rows(prefixes.row).some(({ value }) => Buffer.from(value).includes('PIN'))
            ? `resolved with the PIN left, after a failure at read ${first}`
            : 'erased',
        (error: unknown) => (isStoreError(error) ? error.code : String(error))
      )
      outcomes.add(outcome)
      storage.onAsked = () => undefined
      storage.failuresLeft = 0
    }
    expect(outcomes).toEqual(new Set(['erased', 'ERR_IO', 'ERR_NOT_KNOWN_YET']))
  }
)
