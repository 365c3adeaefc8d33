/** The relay's store, on a bucket in memory whose calls can fail, and take effect late. */
import { describe, expect, test } from 'vitest'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import { mailboxSegmentBytesMax } from '../../../../src/dynamo/core/limits.ts'
import type { MailboxPort } from '../../../../src/dynamo/ports/mailbox.ts'
import { listingDigest } from '../../../../src/relay-formats/listing.ts'
import type { MailboxLimits } from '../../../../src/relay/mailboxes/limits.ts'
import { MailboxStore } from '../../../../src/relay/mailboxes/mailbox-store.ts'
import type { Bucket } from '../../../../src/store/support/bucket.ts'
import { MailboxWriter, type SegmentPlan } from '../../../setup/relay/mailbox-writer.ts'

const dayMs = 86_400_000
const stored = { status: 'stored' }
const refused = (reason: string) => ({ code: 'ERR_MAILBOX', details: { reason } })

class Site {
  readonly objects = new Map<string, Uint8Array>()
  readonly ada = new MailboxWriter()
  readonly #faults = new Map<keyof Bucket, (act: () => unknown) => void>()
  readonly #limits: Partial<MailboxLimits>
  wallMs = 20_000 * dayMs
  readonly warnings: string[] = []
  isFull = false
  ignoresConditions = false
  #runs = 0
  store: MailboxStore

  constructor(limits: Partial<MailboxLimits> = {}) {
    this.#limits = limits
    this.store = this.restart()
  }

  get mailbox(): MailboxPort {
    return this.store.mailbox(this.ada.id, 'home')
  }

  get paths(): string[] {
    return [...this.objects.keys()].filter(path => path.includes(this.ada.id))
  }

  append(plan?: SegmentPlan, writer = this.ada, address = 'home') {
    return writer.append(this.store.mailbox(writer.id, address), plan)
  }

  /** The next such call rejects. Resolves to the function that makes it take effect after all. */
  fail(call: keyof Bucket): Promise<() => unknown> {
    return new Promise(resolve => void this.#faults.set(call, resolve))
  }

  async passDays(...steps: number[]): Promise<void> {
    for (const days of steps) {
      this.wallMs += days * dayMs
      await this.restart().maintain()
    }
  }

  restart(): MailboxStore {
    const { objects } = this
    const ask = async <Result>(call: keyof Bucket, act: () => Result): Promise<Result> => {
      this.#faults.get(call)?.(act)
      if (this.#faults.delete(call)) throw new Error('The bucket is away.')
      return act()
    }
    const below = (prefix: string) => [...objects.keys()].filter(name => name.startsWith(prefix))
    const write = (name: string, bytes: Uint8Array): boolean => {
      if (this.isFull) throw new StoreError('ERR_QUOTA', 'The disk is full.')
      return objects.set(name, bytes).has(name)
    }
    const bucket: Bucket = {
      location: 'memory',
      create: async (name, bytes) =>
        (this.ignoresConditions || !objects.has(name)) && write(name, bytes),
      replace: (name, bytes) => ask('replace', () => void write(name, bytes)),
      read: name => ask('read', () => objects.get(name)),
      list: async prefix => below(prefix).map(name => ({ name, storedAtMs: 0 })),
      delete: names => ask('delete', () => names.forEach(name => objects.delete(name)))
    }
    const clock = { wallMs: () => this.wallMs }
    this.store = new MailboxStore({
      bucket,
      clock,
      runId: `run-${++this.#runs}`,
      warn: (_kind, message) => this.warnings.push(message),
      limits: this.#limits
    })
    return this.store
  }
}

async function siteWith(segments: number, limits?: Partial<MailboxLimits>): Promise<Site> {
  const site = new Site(limits)
  for (let count = 0; count < segments; count++) await site.append()
  return site
}

describe('an append', () => {
  test('is stored for one of two writers, and may be repeated', async () => {
    const { ada, mailbox } = await siteWith(1)
    const [loser, winner] = [ada.segment(), ada.segment()]
    const results = await Promise.all([winner, loser, winner].map(each => mailbox.append(each)))
    expect(results.map(({ status }) => status)).toEqual(['stored', 'conflict', 'stored'])
    expect(await mailbox.list(listingDigest(ada.proposed))).toBeUndefined()
  })

  test('is refused with a foreign signature, a wrong number or a wrong kept digest', async () => {
    const site = await siteWith(1)
    await expect(new MailboxWriter().append(site.mailbox)).rejects.toMatchObject(refused('proof'))
    for (const plan of [{ number: 1 }, { number: 3 }, { keptDigest: listingDigest([]) }])
      await expect(site.append(plan)).rejects.toMatchObject(refused('malformed'))
    expect(site.paths).toHaveLength(1)
  })

  test.each(['restart', 'maintain'] as const)(
    'that has not deleted is finished by %s',
    async how => {
      const site = await siteWith(3)
      void site.fail('delete')
      expect(await site.append({ replaces: [1, 3] })).toEqual(stored)
      await site.append()
      await (how === 'restart' ? site.restart().open() : site.store.maintain())
      await site.ada.verify(site.mailbox)
      expect(site.paths).toHaveLength(3)
    }
  )

  test.each([0, 1, 2, 3])(
    'that fails, and takes effect %i appends later, does no harm',
    async delay => {
      const site = await siteWith(2)
      const lateWrite = site.fail('replace')
      await expect(site.append({ replaces: [1] })).rejects.toMatchObject(refused('storage'))
      for (const replaces of [[], [], [3]].slice(0, delay)) await site.append({ replaces })
      await lateWrite.then(act => act())
      site.restart()
      await site.ada.verify(site.mailbox)
      expect(site.paths).toHaveLength(site.ada.names.length)
    }
  )
})

describe('a mailbox', () => {
  test('is emptied at its first use if it lacks a segment', async () => {
    const site = await siteWith(3)
    site.objects.delete(site.paths[1] ?? '')
    site.restart()
    expect(await site.mailbox.list('')).toEqual([])
    expect(site.paths).toEqual([])
  })

  test('is emptied when a read finds damage', async () => {
    const site = await siteWith(3)
    site.objects.get(site.paths[0] ?? '')?.fill(0, 50, 60)
    expect(await site.mailbox.read(site.ada.names[0] ?? '')).toBeUndefined()
    expect(site.store.counts).toMatchObject({ mailboxes: 0, storedBytes: 0 })
    expect(site.paths).toEqual([])
  })

  test('is kept when a read fails, during its recovery or later', async () => {
    const site = await siteWith(2)
    await site.restart().open()
    for (const name of site.ada.names) {
      void site.fail('read')
      await expect(site.mailbox.read(name)).rejects.toMatchObject(refused('storage'))
      await site.ada.verify(site.mailbox)
    }
  })

  test('expires when idle, across restarts, and a read counts as use', async () => {
    const site = await siteWith(1, { idleDaysMax: 3 })
    await site.passDays(0, 1, 1, 1)
    await site.mailbox.list(listingDigest(site.ada.names))
    await site.store.flush()
    await site.passDays(1, 1, 1, 0)
    expect(site.paths).toHaveLength(1)
    await site.passDays(1)
    expect(site.paths).toEqual([])
  })

  test('by default goes only when space is short, the longest idle first', async () => {
    const days = (count: number): number[] => Array.from({ length: count }, () => 1)
    const site = await siteWith(1, { mailboxesMax: 4 })
    const [ben, cem, dee] = [new MailboxWriter(), new MailboxWriter(), new MailboxWriter()]
    const kept = () =>
      [site.ada, ben, cem, dee].map(({ id }) =>
        [...site.objects.keys()].some(path => path.includes(id))
      )
    await site.passDays(0, ...days(5))
    await site.append(undefined, ben)
    await site.passDays(...days(200))
    await site.append(undefined, cem)
    await site.passDays(1)
    expect(kept()).toEqual([true, true, true, false])
    await site.append(undefined, dee)
    await site.passDays(1)
    expect(kept()).toEqual([false, true, true, true])
  })

  test('that was used in the last 180 days stays at a full relay', async () => {
    const site = await siteWith(1, { addressMailboxesMax: 1 })
    await site.passDays(0, ...Array.from({ length: 180 }, () => 1))
    expect(site.paths).toHaveLength(1)
    await site.passDays(1)
    expect(site.paths).toEqual([])
  })

  test('is written no more after a flush that came during the maintenance', async () => {
    const site = await siteWith(1)
    const maintained = site.restart().maintain()
    await site.store.flush()
    const flushed = new Map(site.objects)
    await maintained
    expect(site.objects).toEqual(flushed)
  })

  test('outlasts a wrong date, and a crash after an append on its last day', async () => {
    const site = await siteWith(1, { idleDaysMax: 2 })
    await site.passDays(0, 9000, -9000)
    expect(await site.append()).toEqual(stored)
    await site.passDays(1)
    await site.ada.verify(site.mailbox)
  })
})

describe('a process', () => {
  test.each(['append', 'read'])('with a successor is stopped at its next %s', async call => {
    const site = await siteWith(2)
    const { mailbox: old, ada } = site
    const [segment, name = ''] = [ada.segment({ replaces: [2] }), ada.names[0]]
    site.restart()
    await site.append({ replaces: [1] })
    const late = call === 'append' ? old.append(segment) : old.read(name)
    await expect(late).rejects.toMatchObject(refused('superseded'))
    await expect(old.list('')).rejects.toMatchObject(refused('superseded'))
    site.restart()
    await ada.verify(site.mailbox)
  })

  test('whose bucket is emptied acknowledges nothing, and starts afresh', async () => {
    const site = await siteWith(2)
    site.objects.clear()
    await expect(site.append()).rejects.toMatchObject(refused('storage'))
    expect(await site.mailbox.list('')).toEqual([])
    site.ada.names = []
    expect(await site.append()).toEqual(stored)
  })

  test('keeps the order of segments if only the claims are lost', async () => {
    const site = await siteWith(3)
    expect(site.objects.delete('claims/00000001')).toBe(true)
    site.restart()
    await site.append()
    site.restart()
    await site.ada.verify(site.mailbox)
  })
})

describe('a full bucket', () => {
  test.each(['append', 'maintain'])(
    'is served unchanged after a restart, and is claimed by %s once it has room',
    async call => {
      const site = await siteWith(2)
      void site.fail('delete')
      await site.append({ replaces: [1] })
      const before = new Map(site.objects)
      site.isFull = true
      await site.restart().open()
      await expect(site.append()).rejects.toMatchObject(refused('storage'))
      await expect(site.store.maintain()).rejects.toMatchObject({ code: 'ERR_QUOTA' })
      await site.ada.verify(site.mailbox)
      expect([site.store.isFull, site.objects]).toEqual([true, before])
      site.isFull = false
      await (call === 'append' ? site.append() : site.store.maintain())
      expect(site.store.isFull).toBe(false)
      expect(await site.append()).toEqual(stored)
      site.restart()
      await site.ada.verify(site.mailbox)
    }
  )

  test('is left to a process that has started after there was room again', async () => {
    const site = await siteWith(1)
    site.isFull = true
    const waiting = site.restart()
    await waiting.open()
    site.isFull = false
    await site.restart().open()
    await expect(waiting.maintain()).rejects.toMatchObject(refused('superseded'))
    expect(await site.append()).toEqual(stored)
  })

  test('is found to have room again although nobody appends', async () => {
    const site = await siteWith(1)
    await site.store.maintain()
    site.isFull = true
    await expect(site.append()).rejects.toMatchObject(refused('storage'))
    expect(site.store.isFull).toBe(true)
    site.isFull = false
    await site.store.maintain()
    expect(site.store.isFull).toBe(false)
  })
})

test('a bucket that ignores If-None-Match is named, and only one of two processes writes to it', async () => {
  const site = new Site()
  site.ignoresConditions = true
  const first = site.mailbox
  await Promise.all([site.store.open(), site.restart().open()])
  expect(site.warnings[0]).toContain('ignores If-None-Match')
  await expect(first.append(site.ada.segment())).rejects.toMatchObject(refused('superseded'))
  expect(site.paths).toEqual([])
  expect(await site.append()).toEqual(stored)
  site.restart()
  await site.ada.verify(site.mailbox)
})

describe('the name of an object', () => {
  test('fits the 143 characters of eCryptfs for the largest segment', async () => {
    const site = new Site()
    await site.append({ bytes: mailboxSegmentBytesMax })
    expect(site.paths[0]?.split('/').at(-1)?.length).toBeLessThanOrEqual(143)
  })

  test('in layout 1 is read, counted for its address, and deleted', async () => {
    const site = await siteWith(2, { addressMailboxesMax: 1 })
    for (const path of site.paths) {
      // The payer that 0.8.0 wrote for the address 'home'.
      const released = path.split('.').with(2, '4ea140588150').join('.')
      site.objects.set(released, site.objects.get(path) as Uint8Array).delete(path)
    }
    site.restart()
    expect((await site.append({}, new MailboxWriter())).status).toBe('full')
    expect(await site.append({ replaces: [1] })).toEqual(stored)
    site.restart()
    await site.ada.verify(site.mailbox)
    expect(site.paths).toHaveLength(2)
  })
})

describe('a quota', () => {
  test('has a reserve of an eighth, and takes an append that does not grow', async () => {
    const site = await siteWith(7, { mailboxBytesMax: 1600 })
    expect(await site.append({ bytes: 201 })).toMatchObject({ status: 'full', freeBytes: 200 })
    expect(await site.append({ bytes: 400, usesReserve: true })).toEqual(stored)
    expect(await site.append({ usesReserve: true })).toMatchObject({ freeBytes: -200 })
    expect(await site.append({ replaces: [1] })).toEqual(stored)
  })

  test.each([
    ['addressMailboxesMax', 2, 'stored'],
    ['addressStoredBytesMax', 9000, 'stored'],
    ['mailboxesMax', 2, 'full'],
    ['storedBytesMax', 9000, 'full']
  ])('%s holds after a restart, and for concurrent appends', async (name, limit, elsewhere) => {
    const site = await siteWith(1, { [name]: limit })
    site.restart()
    const results = await Promise.all([1, 2].map(() => site.append({}, new MailboxWriter())))
    expect(results).toMatchObject([stored, { message: expect.stringContaining(name) }])
    expect(site.warnings).toEqual([expect.stringContaining(name)])
    expect((await site.append({}, new MailboxWriter(), 'office')).status).toBe(elsewhere)
  })

  test('that strangers have used up does not stop a member at another address', async () => {
    const site = await siteWith(1, { addressStoredBytesMax: 9000 })
    await site.append({}, new MailboxWriter())
    expect((await site.append()).status).toBe('full')
    expect(await site.append({}, site.ada, 'office')).toEqual(stored)
  })
})
