import { describe, expect, test } from 'vitest'
import { Io, Timer } from '../../../../src/dynamo/protocol/machine/io.ts'
import {
  all,
  Semaphore,
  spawn,
  wait,
  type Task
} from '../../../../src/dynamo/protocol/machine/task.ts'

function wakeAt(io: Io, ms: number): void {
  io.begin({ ms, wallMs: ms })
  io.wake()
}

test('two runs of a peer share no message id', () => {
  const ids = [0, 1, 2, 0xffff_ffff]
    .map(run => new Io(run))
    .flatMap(io => Array.from({ length: 1000 }, () => io.nextId()))
  expect(new Set(ids).size).toBe(4000)
  expect(ids.every(id => Number.isSafeInteger(id) && id > 0)).toBe(true)
})

describe('a timer', () => {
  test('fires once, at the last time that it was set to', () => {
    const [io, fired] = [new Io(0), [] as number[]]
    const timer = new Timer(io, () => fired.push(io.now.ms))
    timer.at(10)
    timer.at(20)
    timer.by(30)
    expect(io.deadline()).toBe(20)
    for (const ms of [10, 20, 30]) wakeAt(io, ms)
    expect(fired).toEqual([20])
  })

  test('that is set for now by another timer fires in the next step', () => {
    const [io, fired] = [new Io(0), [] as string[]]
    io.at(1, () => io.at(1, () => fired.push('second')))
    wakeAt(io, 1)
    expect([fired, io.deadline()]).toEqual([[], 1])
  })

  test('is not lost when an earlier one throws', () => {
    const [io, fired] = [new Io(0), [] as string[]]
    io.at(1, () => void JSON.parse('{'))
    io.at(2, () => fired.push('second'))
    expect(() => wakeAt(io, 2)).toThrow(SyntaxError)
    wakeAt(io, 2)
    expect(fired).toEqual(['second'])
  })
})

describe('a task', () => {
  test('takes 100,000 waits that end at once without overflowing the stack', () => {
    let sum = 0
    function* add(): Task {
      for (let round = 0; round < 100_000; round++) sum += yield* wait<number>(resume => resume(1))
    }
    spawn(add())
    expect(sum).toBe(100_000)
  })

  test('gets the results of tasks that run side by side in the order of their items', () => {
    const io = new Io(0)
    let results: readonly number[] = []
    function* after(ms: number): Task<number> {
      yield* io.sleep(ms)
      return ms
    }
    spawn(all([3, 1, 2], after), found => (results = found))
    wakeAt(io, 3)
    expect(results).toEqual([3, 1, 2])
  })

  test('runs its finally blocks when a task that it waits for throws', () => {
    const [io, ended] = [new Io(0), [] as string[]]
    function* child(): Task {
      yield* io.sleep(1)
      yield* wait(() => void JSON.parse('{'))
    }
    function* parent(): Task {
      try {
        yield* all([1], child)
      } finally {
        ended.push('parent')
      }
    }
    spawn(parent())
    expect(() => wakeAt(io, 1)).toThrow(SyntaxError)
    expect(ended).toEqual(['parent'])
  })

  test('gets a permit behind 10,000 stopped ones without overflowing the stack', () => {
    const [io, semaphore, ended] = [new Io(0), new Semaphore(1), [] as string[]]
    for (let number = 0; number < 10_000; number++)
      spawn(semaphore.run(io.sleep(1)), undefined, () => io.now.ms > 0)
    spawn(semaphore.run(io.sleep(1)), () => ended.push('last'))
    for (const ms of [1, 2]) wakeAt(io, ms)
    expect(ended).toEqual(['last'])
  })

  test.each(['holds', 'waits for'])(
    'that is stopped while it %s a permit does nothing more, and passes the permit on',
    state => {
      const [io, semaphore, ended] = [new Io(0), new Semaphore(1), [] as number[]]
      const stopped = new Set<number>()
      for (const number of [0, 1, 2])
        spawn(
          semaphore.run(io.sleep(1)),
          () => ended.push(number),
          () => stopped.has(number)
        )
      stopped.add(state === 'holds' ? 0 : 1)
      wakeAt(io, 1)
      expect(ended).not.toContain(2)
      for (const ms of [2, 3]) wakeAt(io, ms)
      expect(ended).toEqual([state === 'holds' ? 1 : 0, 2])
    }
  )
})
