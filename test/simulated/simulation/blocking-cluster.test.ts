/**
 * The cluster that scripts of Node.js call without `await`: the same cluster as the awaited one,
 * with everything that can be reached from it.
 */
import { spawnSync } from 'node:child_process'
import { describe, expect, expectTypeOf, test } from 'vitest'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { Cluster, divergences, simulateCluster } from '../../../src/entry/nodejs-simulation.ts'
import type { GetAnswer } from '../../../src/entry/simulation.ts'
import { long } from '../../setup/sample.ts'

const [ada, ben, cyd, dee] = ['ada', 'ben', 'cyd', 'dee'] as [PeerId, PeerId, PeerId, PeerId]

const thrownBy = (act: () => unknown): unknown => {
  try {
    act()
  } catch (error) {
    return error
  }
  throw new Error('nothing was thrown')
}

test('a scenario happens event by event as it does with the awaited cluster', async () => {
  const options = { seed: 3, peers: 4 }
  const blocking = new Cluster(options)
  const awaited = await simulateCluster(options)
  for (const cluster of [blocking, awaited]) {
    cluster.partition([ada, ben], [cyd, dee])
    await cluster.put(ada, 'cart', 'milk')
    await cluster.put(cyd, 'cart', 'eggs')
    cluster.crash(ben)
    await cluster.run(10_000)
    await cluster.restart(ben)
    cluster.heal()
    expect(await cluster.settle()).toBe(true)
    await cluster.runUntil(() => false, 5000)
  }
  const answer = blocking.get(dee, 'cart')
  expect(answer).toEqual(await awaited.get(dee, 'cart'))
  expect(answer.values).toEqual(['eggs', 'milk'])
  expect(blocking.time.nowMs).toBe(awaited.time.nowMs)
  expect(blocking.trace.fingerprint).toBe(awaited.trace.fingerprint)
})

test('types have no promises', () => {
  const cluster = new Cluster()
  const answer = cluster.get(ada, 'key')
  expectTypeOf(answer).toEqualTypeOf<GetAnswer>()
  expectTypeOf(cluster.settle()).toEqualTypeOf<boolean>()
  expectTypeOf(cluster.peer(ada).stop()).toEqualTypeOf<void>()
  expectTypeOf(cluster.peer(ada).clock.wallSkewMs).toEqualTypeOf<number>()
  expect(answer.status).toBe('ok')
})

describe('an object reached through a cluster', () => {
  const cluster = new Cluster({ seed: 4, peers: 3, profile: index => ({ weight: index + 1 }) })

  test('can be read and assigned', () => {
    const { clock, storage } = cluster.peer(ada)
    const before = clock.wallMs()
    clock.wallSkewMs += 576_000
    expect(clock.wallMs() - before).toBe(576_000)
    expect(cluster.peer(ada)).toBe(cluster.peer(ada))
    storage.isFull = true
    expect(cluster.put(ada, 'k', 'v', { quorum: 3, sloppy: false }).status).not.toBe('ok')
    storage.isFull = false
    expect(cluster.running().map(({ ringPeer }) => ringPeer?.membership.record?.weight)).toEqual([
      1, 2, 3
    ])
    expect(cluster.random.below(10)).toBeLessThan(10)
  })

  test('keeps its identity and reflects changes', () => {
    const { statistics, quality } = cluster.network
    const { sent } = statistics
    cluster.network.quality = { ...quality, lossPerMille: 1000 }
    expect(cluster.put(ada, 'k', 'v').status).toBe('quorum')
    expect(statistics.sent).toBeGreaterThan(sent)
    expect(statistics).toEqual({ ...statistics })
    cluster.network.quality = quality
    expect(cluster.network.quality).toBe(quality)
    expect(cluster.put(ada, 'k', 'v').status).toBe('ok')
  })

  test('advances time when a call needs it', () => {
    const { storage } = cluster.peer(ben)
    const rows = storage.scan({ prefix: new Uint8Array(0) })
    expect(rows.length).toBeGreaterThan(0)
    expect(storage.read(rows.map(({ key }) => key))).toEqual(rows.map(({ value }) => value))
    cluster.peer(ben).stop()
    expect(cluster.peer(ben).isRunning).toBe(false)
    cluster.start(ben)
    expect(cluster.peer(ben).ringPeer?.status).toBe('up')
    const { happened } = cluster.time
    expect(cluster.time.step()).toBe(true)
    expect(cluster.time.happened).toBe(happened + 1)
  })

  test('can be passed to functions of the library like the awaited cluster', () => {
    cluster.settle()
    cluster.run(60_000)
    expect(divergences(cluster, ['k'])).toEqual([])
  })

  test('rethrows errors in the calling script', () => {
    const error = thrownBy(() => cluster.ask(ada, peer => peer.put('', null, 'v')))
    expect(error).toBeInstanceOf(StoreError)
    expect(error).toMatchObject({
      code: 'ERR_KEY_EMPTY',
      name: 'InvalidArgumentError',
      outcome: 'none'
    })
    expect(cluster.ask(cyd, peer => peer.get('nothing')).texts).toEqual([])
  })
})

describe('callbacks of the script', () => {
  const cluster = new Cluster({ seed: 5, peers: 3 })

  test('see everything in order before the call returns', () => {
    const seen: string[] = []
    cluster.observer = { wrote: ({ key }, { status }) => void seen.push(`${key} ${status}`) }
    cluster.observer.got = ({ key }) => void seen.push(`got ${key}`)
    cluster.startPut(ada, 'a', 'v', {}, ({ status }) => void seen.push(`done ${status}`))
    cluster.run(1000)
    cluster.get(ben, 'a')
    expect(seen).toEqual(['a ok', 'done ok', 'got a'])
    cluster.observer = {}
  })

  test('keep their `this`', () => {
    class Counter {
      count = 0
      reported(): void {
        this.count += 1
      }
    }
    const counter = new Counter()
    cluster.observer = counter
    cluster.put(ada, 'b', 'v')
    cluster.observer = {}
    expect(counter.count).toBeGreaterThan(0)
  })

  test('may act at once on what they see', () => {
    cluster.observer = { wrote: () => cluster.crash(cyd) }
    cluster.put(ada, 'c', 'v')
    expect(cluster.peer(cyd).isRunning).toBe(false)
    cluster.observer = {}
    cluster.restart(cyd)
  })

  test('decide which messages are lost', () => {
    cluster.withholds = ({ message }) => message.type === 'replicate'
    expect(cluster.put(ada, 'd', 'v').status).toBe('quorum')
    cluster.withholds = () => false
    expect(cluster.put(ada, 'd', 'v').status).toBe('ok')
  })

  test('fill the storage of a peer that is added', () => {
    const key = encodeUtf8('strange')
    const added = cluster.add({}, storage => storage.tamper({ type: 'put', key, value: key }))
    expect(cluster.peer(added).storage.get(key)).toEqual(key)
    expect(cluster.settle()).toBe(true)
  })

  test('may block when used as a condition', () => {
    cluster.startPut(ada, 'e', 'v', {}, () => undefined)
    expect(cluster.runUntil(() => cluster.get(ben, 'e').values.length === 1)).toBe(true)
    const untilMs = cluster.time.nowMs + 1000
    expect(cluster.runUntil(() => false, 1000)).toBe(false)
    expect(cluster.time.nowMs).toBeCloseTo(untilMs)
  })

  test('get an error if they block anywhere else', () => {
    cluster.observer = { wrote: () => expect(cluster.get(ben, 'e').values).toEqual([]) }
    expect(thrownBy(() => cluster.put(ada, 'f', 'v'))).toMatchObject({ code: 'ERR_USAGE' })
    cluster.observer = {}
    expect(thrownBy(() => cluster.ask(ada, async peer => await peer.get('e')))).toMatchObject({
      code: 'ERR_USAGE'
    })
    expect(cluster.put(ada, 'f', 'v').status).toBe('ok')
  })

  test('throw at the call that caused them', () => {
    const mistake = new Error('a mistake of the script')
    cluster.observer = {
      wrote: () => {
        throw mistake
      }
    }
    expect(thrownBy(() => cluster.put(ada, 'g', 'v'))).toBe(mistake)
    cluster.observer = {}
    expect(cluster.put(ada, 'g', 'v').status).toBe('ok')
  })
})

test('clusters do not mix, and one that was closed is gone', () => {
  const other = new Cluster({ seed: 6 })
  const cluster = new Cluster({ seed: 6 })
  cluster.put(ada, 'k', 'v')
  expect(other.get(ada, 'k').values).toEqual([])
  expect(thrownBy(() => cluster.put(other.peer(ada) as never, 'k', 'v'))).toMatchObject({
    code: 'ERR_USAGE'
  })
  cluster.close()
  expect(thrownBy(() => cluster.peers)).toMatchObject({ code: 'ERR_CLOSED' })
  expect(other.get(ada, 'k').status).toBe('ok')
})

test('blocking costs little beside what the cluster does', long, async () => {
  const options = { seed: 7, trace: false }
  const blocking = new Cluster(options)
  const awaited = await simulateCluster(options)
  const timeOf = async (put: (key: string) => unknown): Promise<number> => {
    const start = performance.now()
    for (let index = 0; index < 200; index++) await put(`k${index}`)
    return performance.now() - start
  }
  const ratios: number[] = []
  for (let round = 0; round < 5; round++) {
    const alone = await timeOf(key => awaited.put(ada, key, 'v'))
    ratios.push((await timeOf(key => blocking.put(ada, key, 'v'))) / alone)
  }
  const median = ratios.toSorted((a, b) => a - b)[2] ?? 0
  console.log(`a blocking put takes ${median.toFixed(2)} times as long as an awaited one`)
  expect(median).toBeLessThan(5)
})

describe('an error in the thread of the clusters is thrown in the script, and the cluster goes on', () => {
  const failing: Readonly<Record<string, (cluster: Cluster) => unknown>> = {
    'a context that is none': cluster => cluster.put(ada, 'k', 'v', { context: 'text' as never }),
    'a context that breaks in the middle of the call': cluster =>
      cluster.put(ada, 'k', 'v', { context: { vector: 7 } as never }),
    'a call that was only started': cluster => {
      cluster.startGet(ada, 'k', {}, undefined as never)
      cluster.run(100)
    },
    'a timer that is no function': cluster => {
      cluster.time.after(1, undefined as never)
      cluster.run(100)
    },
    'a rejection that nobody handles': cluster => {
      // `leave` does not wait for its work, which tells this observer when it fails.
      const peer = cluster.peer(cyd)
      peer.leave()
      Reflect.set(peer, 'parts', { ...peer.parts, network: undefined, observer: undefined })
      cluster.run(60_000)
    }
  }

  test.each(Object.keys(failing))('%s', name => {
    const cluster = new Cluster()
    expect(() => failing[name]?.(cluster)).toThrow(Error)
    expect(cluster.put(ben, 'other', 'v').status).toBe('ok')
  })
})

test('a script is told when the thread of its clusters ends, and why', () => {
  const entry = new URL('../../../src/entry/nodejs-simulation.ts', import.meta.url).href
  // Threads inherit the limit, so these large clusters soon use up the memory of theirs.
  const script = `const { Cluster } = await import('${entry}'); const all = []; for (;;) all.push(new Cluster({ peers: 8, partitions: 65536 }))`
  const { status, stderr } = spawnSync(
    process.execPath,
    ['--max-old-space-size=48', '--input-type=module', '-e', script],
    {
      encoding: 'utf8',
      timeout: 60_000
    }
  )
  expect(stderr).toMatch(/ERR_WORKER_OUT_OF_MEMORY[^]*thread of the simulated clusters has ended/)
  expect(status).toBe(1)
}, 70_000)
