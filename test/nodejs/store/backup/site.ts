/** A bucket in memory for the streams of real peers, under a clock that the test moves. */
import { onTestFinished } from 'vitest'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { SpillingRows } from '../../../../src/platforms/nodejs/backup/spilling-rows.ts'
import { RestorePoint } from '../../../../src/store/backup/restore-point.ts'
import { SealedBucket } from '../../../../src/store/backup/sealed-bucket.ts'
import { BackupStream } from '../../../../src/store/backup/stream.ts'
import { restoreBlocks } from '../../../../src/store/backup/restore-blocks.ts'
import {
  streamTimesDefault,
  type Bucket,
  type StreamTimes
} from '../../../../src/store/support/bucket.ts'
import { startPeer } from '../../../setup/peers.ts'
import { virtualClock } from '../../../setup/virtual-clock.ts'

export function site(given: Partial<StreamTimes> = {}) {
  const clock = virtualClock(Date.now())
  const objects = new Map<string, { name: string; bytes: Uint8Array; storedAtMs: number }>()
  const [requests, warnings]: [string[], string[]] = [[], []]
  const link: { fails?: RegExp | undefined; hangs?: Promise<void>; ignoresConditions?: true } = {}
  async function ask<Answer>(request: string, answer: () => Answer): Promise<Answer> {
    requests.push(request)
    await link.hangs
    if (link.fails?.test(request) === true) throw new StoreError('ERR_IO', 'It is refused.')
    return answer()
  }
  const put = (name: string, bytes: Uint8Array) =>
    objects.set(name, { name, bytes, storedAtMs: clock.wallMs() })
  const bucket: Bucket = {
    location: 'memory',
    create: (name, bytes) =>
      ask(
        'create',
        () => (link.ignoresConditions ?? !objects.has(name)) && put(name, bytes).has(name)
      ),
    replace: (name, bytes) => ask('replace', () => void put(name, bytes)),
    read: name => ask('read', () => objects.get(name)?.bytes),
    list: prefix =>
      ask('list', () => [...objects.values()].filter(({ name }) => name.startsWith(prefix))),
    delete: async names =>
      void (
        names.length > 0 && (await ask('delete', () => names.map(name => objects.delete(name))))
      )
  }
  // Without encryption, a test can search the bucket.
  const sealed = new SealedBucket(bucket, {
    seal: async (_, bytes) => bytes,
    open: async (_, bytes) => bytes
  })
  const warn = (message: string): void => void warnings.push(message)
  return {
    clock,
    objects,
    requests,
    warnings,
    link,
    sealed,
    has: (text: string) =>
      [...objects.values()].some(({ bytes }) => Buffer.from(bytes).includes(text)),
    /** The server's clock is `aheadMs` ahead of the bucket's. */
    streamOf: async (peer: Peer, aheadMs = 0) => {
      const times = { ...streamTimesDefault, ...given }
      const own = { ...clock, wallMs: () => clock.wallMs() + aheadMs }
      const stream = new BackupStream(peer, {
        sealed,
        clock: own,
        times,
        place: '',
        waitMs: 0,
        warn
      })
      onTestFinished(() => stream.abandon())
      await stream.start()
      await clock.advance(0)
      requests.length = 0
      return stream
    },
    restored: async (atMs?: number) => {
      // So few bytes let most restores here begin in memory, and end in the temporary file.
      const reading = { sealed, atMs, gap: warn, newRowMap: () => new SpillingRows(1000) }
      const [peer, moment] = [await startPeer(), await RestorePoint.read(reading)]
      await restoreBlocks(peer, (moment as RestorePoint).blocks())
      return peer
    }
  }
}

export const set = (peer: Peer, key: string, value: string) => peer.update(key, () => value)
export const textsOf = async (peer: Peer, key: string) => (await peer.get(key)).texts
