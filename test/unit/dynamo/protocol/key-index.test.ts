import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { toMapKey } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import { trieEntriesMax, triePinnedEntriesMax } from '../../../../src/dynamo/core/limits.ts'
import { position } from '../../../../src/dynamo/core/ring/position.ts'
import { Io } from '../../../../src/dynamo/protocol/machine/io.ts'
import { spawn } from '../../../../src/dynamo/protocol/machine/task.ts'
import { indexOperation } from '../../../../src/dynamo/protocol/partition/index-rows.ts'
import { KeyIndex } from '../../../../src/dynamo/protocol/partition/key-index.ts'
import {
  quietMs,
  hashRowKey,
  hashOfRow
} from '../../../../src/dynamo/protocol/partition/partition-sums.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { long, sample } from '../../../setup/sample.ts'
import { IndexHarness, nothingStored, rowOf, wordsOf } from './index-harness.ts'

const partitions = 8
const keys = Array.from({ length: 24 }, (_, index) => encodeUtf8(`key ${index}`))
const [key = encodeUtf8('')] = keys
const partitionOfKey = (of: Uint8Array): number => (position(of)[0] as number) >> 5

/** Sums of all partitions, and all entries of those that are in memory. */
function contents(harness: IndexHarness): { readonly mine: unknown; readonly theirs: unknown } {
  const { index } = harness
  const entries = (trie: KeyIndex['trie'], partition: number): readonly string[] => {
    const found: string[] = []
    trie.visit(trie.partitionBits, partition, (...entry) => found.push(entry.join()) > 0)
    return found.sort()
  }
  const of = (trie: KeyIndex['trie']): unknown =>
    Array.from({ length: harness.partitions }, (_, partition) => [
      wordsOf(trie, partition),
      index.trie.isHeld(partition) ? entries(trie, partition) : []
    ])
  return { mine: of(index.trie), theirs: of(harness.truth()) }
}

const io = new Io(0)

function unknownOf({ trie }: KeyIndex): readonly number[] {
  return Array.from({ length: partitions }, (_, partition) => partition).filter(
    partition => !trie.isKnown(partition)
  )
}

type Act = (harness: IndexHarness) => void

/** Two partitions and few keys, so that operations collide. */
const few = 2

function oneOf<Value>(
  weight: number,
  from: fc.Arbitrary<Value>,
  act: (harness: IndexHarness, value: Value) => void
): fc.WeightedArbitrary<Act> {
  return { weight, arbitrary: from.map(value => harness => act(harness, value)) }
}

const chance = fc.nat({ max: 9 })
const act: fc.Arbitrary<Act> = fc.oneof(
  oneOf(
    12,
    fc.tuple(fc.constantFrom(...keys.slice(0, 6)), fc.nat({ max: 3 })),
    (harness, [of, version]) => harness.write(of, version)
  ),
  oneOf(10, chance, (harness, drawn) => harness.reachDisk(drawn > 0)),
  oneOf(10, fc.constant(0), harness => harness.answerWrite()),
  oneOf(8, chance, (harness, number) => harness.readScan(number)),
  oneOf(8, fc.tuple(chance, chance), (harness, [number, drawn]) =>
    harness.answerScan(number, drawn > 0)
  ),
  oneOf(5, fc.constantFrom(1, 100, 300, 1000, 6000), (harness, ms) => harness.advance(ms)),
  oneOf(5, fc.nat({ max: few - 1 }), (harness, partition) => harness.load(partition)),
  oneOf(5, fc.nat({ max: few - 1 }), (harness, partition) => harness.release(partition)),
  oneOf(1, fc.nat({ max: 5 }), (harness, kept) => harness.restart(kept)),
  oneOf(1, fc.constant(0), harness => harness.stopAndStart()),
  oneOf(1, fc.constant(0), harness => harness.downgrade())
)

const anyHistory = fc.property(fc.array(act, { maxLength: 250, size: 'max' }), acts => {
  const harness = new IndexHarness(few)
  for (const next of acts) {
    next(harness)
    expect(harness.wrongRows()).toEqual([])
  }
  harness.settle()
  expect(harness.index.isComplete).toBe(true)
  expect(harness.wrongRows()).toEqual([])
  expect(harness.counted).toEqual([])
  const { mine, theirs } = contents(harness)
  expect(mine).toEqual(theirs)
  expect(harness.index.keys).toBe(harness.truth().size)
  for (const { value } of harness.stored().rows) expect(hashOfRow(value)).toBeDefined()
})

describe('the index', () => {
  test("never has a wrong sum on disk, and converges to the disk's contents, despite failures and crashes at any moment", async () => {
    await fc.assert(anyHistory, { numRuns: sample(500) })
  })

  test(
    'stays correct when a sum was saved twice, and a write began between the two answers',
    long,
    async () => {
      await fc.assert(anyHistory, { numRuns: 500, seed: 782_932_816 })
    }
  )

  test('adds a mark to the first write of a partition, nothing to those that follow, and its sum once it is quiet', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    const change = harness.index.change(key, undefined, rowOf(1))
    expect(change.operations.map(({ key: [kind] }) => kind)).toEqual([
      prefixes.index[0],
      prefixes.sum[0]
    ])
    change.settle(true)
    const second = harness.index.change(key, rowOf(1), rowOf(2))
    expect(second.operations.map(({ key: [kind] }) => kind)).toEqual([prefixes.index[0]])
    second.settle(true)
    harness.advance(quietMs - 1)
    expect(harness.writesUnderWay).toBe(0)
    harness.advance(1)
    expect(harness.writesUnderWay).toBe(1)
    expect(harness.index.change(key, rowOf(2), rowOf(3)).operations).toHaveLength(2)
  })

  test('keeps a partition open if it was written to while its sum was being saved', () => {
    const harness = new IndexHarness(partitions)
    harness.write(key, 1)
    harness.settle()
    harness.write(key, 2)
    harness.reachDisk(true)
    harness.answerWrite()
    harness.advance(quietMs)
    harness.write(key, 3)
    harness.reachDisk(true)
    harness.answerWrite()
    expect(harness.index.hashes.isAtRest(partitionOfKey(key))).toBe(false)
    harness.settle()
    expect(harness.wrongRows()).toEqual([])
    expect(harness.stored().rows.map(({ value }) => hashOfRow(value)?.count)).toEqual([1])
  })

  test('recounts a partition after a failed write, which may have reached the disk', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    const change = harness.index.change(key, undefined, rowOf(1))
    for (const row of change.operations)
      if (row.type === 'put') harness.disk.set(toMapKey(row.key), row)
    change.settle(false)
    harness.settle()
    expect(harness.index.keys).toBe(1)
    expect(harness.wrongRows()).toEqual([])
  })

  test('vouches for partitions without a row only once all others have theirs', () => {
    const harness = new IndexHarness(partitions)
    for (const each of keys) harness.write(each, 1)
    harness.stopAndStart()
    harness.downgrade()
    harness.readScan(0)
    harness.answerScan(0, true)
    for (let scan = 0; scan < partitions; scan++) harness.readScan(0)
    harness.answerScan(0, true)
    harness.advance(0)
    while (harness.scansUnderWay > 0) harness.answerScan(0, true)
    harness.reachDisk(true)
    harness.answerWrite()
    harness.restart(1)
    expect(harness.wrongRows()).toEqual([])
    expect(harness.stored().isComplete).toBe(false)
  })

  test('reads no key rows after a clean stop', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    for (const each of keys) harness.write(each, 1)
    harness.stopAndStart()
    expect(harness.index.isComplete).toBe(true)
    expect(harness.scansUnderWay).toBe(0)
    expect(harness.index.keys).toBe(keys.length)
  })

  test('recounts only the partitions that were being written at a crash', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    for (const each of keys) harness.write(each, 1)
    harness.stopAndStart()
    harness.write(key, 2)
    harness.restart(1)
    expect(harness.scansUnderWay).toBe(1)
    expect(unknownOf(harness.index)).toEqual([partitionOfKey(key)])
    expect(harness.index.keys).toBe(keys.length)
    harness.settle()
    expect(harness.index.isComplete).toBe(true)
  })

  test('finds a sum that is wrong for whatever reason, counts that, and corrects it on disk', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    for (const each of keys) harness.write(each, 1)
    harness.stopAndStart()
    const name = toMapKey(hashRowKey(partitionOfKey(key)))
    const row = harness.disk.get(name)
    if (row === undefined) throw new Error('the partition has no row')
    harness.disk.set(name, { key: row.key, value: row.value.map(byte => byte ^ 1) })
    harness.restart(0)
    expect(harness.wrongRows()).toHaveLength(1)
    harness.settle()
    expect(harness.counted).toEqual(['index.corrected'])
    expect(harness.wrongRows()).toEqual([])
  })

  test('counts the partitions of a storage that has no sums yet, or whose rows cannot be read', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    for (const each of keys) harness.write(each, 1)
    harness.stopAndStart()
    const { rows } = harness.stored()
    const damaged = new KeyIndex(io, partitions, {
      isComplete: true,
      rows: rows.slice(1),
      damaged: [rows[0]?.key ?? key]
    })
    expect(unknownOf(damaged)).toHaveLength(1)
    harness.downgrade()
    expect(harness.index.isComplete).toBe(false)
    harness.settle()
    expect(harness.index.isComplete).toBe(true)
    expect(harness.stored().isComplete).toBe(true)
    expect(harness.wrongRows()).toEqual([])
    expect(harness.index.keys).toBe(keys.length)
  })

  test('skips rows in another format', () => {
    const harness = new IndexHarness(partitions)
    harness.settle()
    const { key: storageKey } = indexOperation(key, undefined)
    harness.disk.set('t', { key: Uint8Array.of(116), value: new Uint8Array(8) })
    harness.disk.set(toMapKey(storageKey), { key: storageKey, value: new Uint8Array(7) })
    for (let partition = 0; partition < partitions; partition++) harness.load(partition)
    harness.settle()
    expect(harness.index.keys).toBe(0)
  })

  test('is corrected by a row that was read, as far as it is in memory', () => {
    const harness = new IndexHarness(partitions)
    harness.write(key, 1)
    harness.settle()
    expect(harness.index.matches(key, rowOf(1))).toBe(true)
    expect(harness.index.matches(key, rowOf(2))).toBe(false)
    expect(harness.index.matches(key, rowOf(2))).toBe(true)
    expect(harness.index.matches(key, undefined)).toBe(false)
    expect(harness.index.keys).toBe(0)
  })
})

describe('what is kept in memory', () => {
  /** An index with few partitions and three times as many entries as fit in memory. */
  function crowded(): KeyIndex {
    const index = new KeyIndex(io, partitions, { ...nothingStored, isComplete: true })
    const hash = new Uint8Array(8).fill(7)
    const perPartition = Math.ceil((3 * trieEntriesMax) / partitions)
    for (let partition = 0; partition < partitions; partition++) {
      for (let entry = 0; entry < perPartition; entry++)
        index.trie.set(
          Uint8Array.of(
            partition << 5,
            entry >> 16,
            entry >> 8,
            entry,
            entry * 7,
            entry >> 3,
            1,
            2
          ),
          hash
        )
    }
    return index
  }

  test('is bounded, except for entries used by comparisons and by writes in flight', long, () => {
    const index = crowded()
    const early = keys.find(each => partitionOfKey(each) === 1) ?? key
    const change = index.change(early, undefined, rowOf(1))
    const [size, sum] = [index.trie.size, wordsOf(index.trie, 5)]
    const look = (): void => {
      // Room is made when another comparison ends.
      spawn(index.withEntries([], () => undefined))
      expect(index.trie.isHeld(0)).toBe(true)
      expect(index.trie.isHeld(partitionOfKey(early))).toBe(true)
      expect(index.trie.entriesHeld).toBeLessThanOrEqual(trieEntriesMax)
    }
    spawn(index.withEntries([0], look))
    expect(index.trie.size).toBe(size)
    expect(wordsOf(index.trie, 5)).toEqual(sum)
    change.settle(true)
    expect(index.trie.size).toBe(size + 1)
  })

  test('includes a list that exceeds the bound by itself, for as long as it is compared', () => {
    const index = new KeyIndex(io, partitions, { ...nothingStored, isComplete: true })
    const hash = new Uint8Array(8).fill(7)
    for (let entry = 0; entry <= trieEntriesMax; entry++)
      index.trie.set(Uint8Array.of(0, entry >> 16, entry >> 8, entry, 0, 0, 1, 2), hash)
    const scansAt = (ms: number, compared: readonly number[]): number => {
      const effects = io.begin({ ms, wallMs: 0 })
      spawn(index.withEntries(compared, () => undefined))
      return effects.filter(({ kind }) => kind === 'scan').length
    }
    expect([scansAt(0, [0]), scansAt(10_000, [1]), scansAt(20_000, [0])]).toEqual([0, 0, 0])
    scansAt(200_000, [])
    expect(index.trie.entriesHeld).toBe(0)
  })

  test('has room for a bounded number of entries that comparisons look at, and always for one partition', () => {
    const index = new KeyIndex(io, partitions, { ...nothingStored, isComplete: true })
    for (let partition = 0; partition < 4; partition++)
      index.trie.know(partition, { high: 1, low: 1, count: triePinnedEntriesMax * 0.6 })
    /** Which of the partitions are read from storage. */
    const asked = (...wanted: readonly number[]): readonly number[] => {
      const effects = io.begin({ ms: 0, wallMs: 0 })
      spawn(index.withEntries(wanted, () => undefined))
      return effects.flatMap(effect =>
        effect.kind === 'scan' ? [(effect.after?.[1] ?? 0) >> 5] : []
      )
    }
    expect(asked(0, 1)).toEqual([0])
    expect(asked(2)).toEqual([])
  })
})
