import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTask } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { KeyedMutex, Mutex } from '../../../src/store/support/mutex.ts'

test('calls run one at a time in arrival order, and none begins synchronously', async () => {
  const mutex = new Mutex()
  const steps: string[] = []
  for (const name of ['a', 'b', 'c'])
    void mutex.run(async () => {
      steps.push(name)
      await nextTask()
      steps.push(name)
    })
  expect(steps).toEqual([])
  await mutex.settled()
  expect(steps.join('')).toBe('aabbcc')
})

test('a failure reaches only its caller, also one that is thrown synchronously', async () => {
  const mutex = new Mutex()
  const failing = mutex.run(() => {
    throw new Error('broken')
  })
  const next = mutex.run(async () => 'done')
  await expect(failing).rejects.toThrow('broken')
  expect(await next).toBe('done')
})

test('work that has waited keeps the asynchronous context of its caller', async () => {
  const mutex = new Mutex()
  const author = new AsyncLocalStorage<string>()
  const runAs = (name: string) => author.run(name, () => mutex.run(async () => author.getStore()))
  expect(await Promise.all([runAs('ada'), runAs('bob')])).toEqual(['ada', 'bob'])
})

test('a key stays locked until its last call has ended, and holds up no other key', async () => {
  const mutex = new KeyedMutex<string>()
  const second = Promise.withResolvers<void>()
  const first = mutex.run('a', async () => {})
  void mutex.run('a', () => second.promise)
  await first
  const begun: string[] = []
  for (const key of ['a', 'b']) void mutex.run(key, async () => begun.push(key))
  await nextTask()
  expect(begun).toEqual(['b'])
  expect(mutex.pending('a')).toBe(2)
  second.resolve()
  await mutex.settled()
  expect(begun).toEqual(['b', 'a'])
  expect(mutex.pending('a')).toBe(0)
})
