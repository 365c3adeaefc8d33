/**
 * Siblings that are acknowledged one by one, and add up to more than any message, row or queue
 * takes.
 */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { partBytesMaxDefault } from '../../../../src/dynamo/core/limits.ts'
import { emptyRecord, valueBytes } from '../../../../src/dynamo/core/versions/record.ts'
import { recordHash } from '../../../../src/dynamo/core/versions/record-hash.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Message } from '../../../../src/dynamo/protocol/wire/messages.ts'
import type { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { long } from '../../../setup/sample.ts'
import { ada, ben, clusterOf, cyd, dee, eve, fay, hintsLeft } from '../../../setup/dynamo/cast.ts'

const sides = [
  [ada, ben],
  [cyd, dee],
  [eve, fay]
] as const
const valuesOfSide = 5

/**
 * Writes values on separate sides of a network partition, each acknowledged by both peers there,
 * then heals it.
 */
async function writeApart(cluster: Cluster, key: string): Promise<readonly string[]> {
  cluster.partition(...sides)
  await cluster.run(20_000)
  const values: string[] = []
  for (const [side, [writer]] of sides.entries())
    for (let number = 0; number < valuesOfSide; number++) {
      const value = `${side}.${number} `.padEnd(partBytesMaxDefault * 0.6, 'x')
      expect((await cluster.put(writer, key, value, { quorum: 2 })).status).toBe('ok')
      values.push(value)
    }
  cluster.heal()
  return values.sort()
}

/** Records the largest number of value bytes in any message. */
function watchMessages(cluster: Cluster): { mostBytes: number } {
  const seen = { mostBytes: 0 }
  cluster.observer = {
    sent: (from, to, message) => {
      if (from !== to) seen.mostBytes = Math.max(seen.mostBytes, bytesIn(message))
    }
  }
  return seen
}

function bytesIn(message: Message): number {
  const records =
    message.type === 'handoff'
      ? message.entries.map(({ record }) => record)
      : 'record' in message
        ? [message.record]
        : []
  return records.reduce(
    (sum, record) =>
      sum +
      (record === undefined
        ? 0
        : valueBytes({
            ...record,
            siblings: record.siblings.filter(({ value }) => value instanceof Uint8Array)
          })),
    0
  )
}

/** `expect` would print megabytes. */
function expectSame(found: readonly string[], expected: readonly string[]): void {
  expect(found.map(value => value.slice(0, 4))).toEqual(expected.map(value => value.slice(0, 4)))
  expect(found.every((value, index) => value === expected[index])).toBe(true)
}

function valueRows(cluster: Cluster, peer: PeerId): number {
  return cluster.peer(peer).storage.rows(prefixes.value).length
}

describe('a record that merging has made larger than a message', () => {
  test(
    'is whole on every owner, over a restart, at a newcomer and after an owner has left',
    long,
    async () => {
      const cluster = await clusterOf(6)
      const seen = watchMessages(cluster)
      const values = await writeApart(cluster, 'album')
      expect(await cluster.settle()).toBe(true)
      for (const owner of cluster.owners('album'))
        expectSame(cluster.copyValues(owner, 'album'), values)
      expectSame((await cluster.get(ada, 'album')).values, values)
      const [first = ada] = cluster.owners('album')
      cluster.crash(first)
      await cluster.restart(first)
      cluster.add()
      cluster.add()
      cluster.peer(first).leave()
      expect(await cluster.settle(600_000)).toBe(true)
      for (const owner of cluster.owners('album'))
        expectSame(cluster.copyValues(owner, 'album'), values)
      expect(
        new Set(
          cluster
            .owners('album')
            .map(owner => recordHash(cluster.copy(owner, 'album') ?? emptyRecord))
        ).size
      ).toBe(1)
      expect(hintsLeft(cluster)).toBe(0)
      expect(seen.mostBytes).toBeGreaterThan(0)
      expect(seen.mostBytes).toBeLessThanOrEqual(partBytesMaxDefault)
    }
  )

  test(
    'is superseded by one write from a client that has read it, and leaves nothing on the disks',
    long,
    async () => {
      const cluster = await clusterOf(6)
      await writeApart(cluster, 'album')
      await cluster.settle()
      const { context } = await cluster.get(ben, 'album')
      expect((await cluster.put(ben, 'album', 'all in one', { context, quorum: 3 })).status).toBe(
        'ok'
      )
      await cluster.run(1000)
      expect((await cluster.get(cyd, 'album', { quorum: 3 })).values).toEqual(['all in one'])
      expect(cluster.peers.reduce((rows, peer) => rows + valueRows(cluster, peer), 0)).toBe(0)
    }
  )

  test(
    'reaches an owner that lost its disk, and one that lost some of its values, without a read',
    long,
    async () => {
      const cluster = await clusterOf(6)
      const values = await writeApart(cluster, 'album')
      await cluster.settle()
      const [wiped = ada, damaged = ben] = cluster.owners('album')
      await cluster.stop(damaged)
      const [lost, rotten] = cluster.peer(damaged).storage.rows(prefixes.value)
      if (lost !== undefined)
        cluster.peer(damaged).storage.tamper({ type: 'delete', key: lost.key })
      expect(rotten !== undefined && cluster.peer(damaged).storage.flip(rotten.key)).toBe(true)
      cluster.start(damaged)
      cluster.crash(wiped)
      cluster.peer(wiped).storage.wipe()
      await cluster.restart(wiped)
      expect((await cluster.get(damaged, 'album', { quorum: 1 })).status).toBe('ok')
      const isWhole = (owner: PeerId): boolean =>
        cluster.copy(owner, 'album')?.siblings.length === values.length
      for (let minute = 0; minute < 5 && !cluster.owners('album').every(isWhole); minute++)
        await cluster.run(60_000)
      for (const owner of cluster.owners('album'))
        expectSame(cluster.copyValues(owner, 'album'), values)
    }
  )
})
