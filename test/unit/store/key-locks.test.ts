/** A large batch takes its locks in a later task, and keeps its place in the order of calls. */
import { expect, test } from 'vitest'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { writesPerStep } from '../../../src/store/engine/runtime/batch-steps.ts'
import { utf8 } from '../../../src/store/support/text.ts'
import { KeyLocks } from '../../../src/store/sync/requests/key-locks.ts'

const keys = Array.from({ length: writesPerStep + 1 }, (_, at) => utf8(`key ${at}`))
const shared = utf8('key 7')
const patient = { signal: undefined, timeoutMs: undefined }

test('calls on the keys of large batches run in the order in which they were made', async () => {
  const locks = new KeyLocks(systemClock())
  const order: string[] = []
  const action = (name: string) => async () => void order.push(name)
  await Promise.all([
    locks.run(shared, patient, action('earlier edit')),
    locks.runAll(keys, patient, action('first batch')),
    locks.runAll(keys, patient, action('second batch')),
    locks.run(shared, patient, action('later edit'))
  ])
  expect(order).toEqual(['earlier edit', 'first batch', 'second batch', 'later edit'])
  expect(keys.filter(key => locks.isLocked(key))).toEqual([])
})

test('a large batch that is aborted within its call leaves no key locked', async () => {
  const locks = new KeyLocks(systemClock())
  const edit = Promise.withResolvers<void>()
  const editing = locks.run(shared, patient, () => edit.promise)
  const cancel = new AbortController()
  const batch = locks.runAll(keys, { ...patient, signal: cancel.signal }, () =>
    expect.unreachable()
  )
  expect(keys.every(key => locks.isLocked(key))).toBe(true)
  cancel.abort()
  await expect(batch).rejects.toMatchObject({ code: 'ERR_ABORTED' })
  edit.resolve()
  await editing
  expect(keys.filter(key => locks.isLocked(key))).toEqual([])
})
