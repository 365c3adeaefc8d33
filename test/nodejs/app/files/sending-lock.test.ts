/** Two tabs with real locks and channels. Only their timers are the test's. */
import { once } from 'node:events'
import { expect, onTestFinished, test, vi } from 'vitest'
import { webOrigin } from '../../../../src/adapters/system/web-origin.ts'
import type { Origin } from '../../../../src/dynamo/ports/origin.ts'
import { SendingLock } from '../../../../src/files/sending-lock.ts'

test('a tab keeps the lock while it answers, and sends again after it has lost it', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const [name, closed] = [crypto.randomUUID(), new AbortController().signal]
  let answered = Promise.withResolvers<void>()
  const overheard: Origin = {
    ...webOrigin,
    openChannel: (channel, onMessage) =>
      webOrigin.openChannel(channel, (message: Parameters<typeof onMessage>[0]) => {
        onMessage(message)
        answered.resolve()
      })
  }
  const [first, second] = [new SendingLock(webOrigin, name), new SendingLock(overheard, name)]
  onTestFinished(() => {
    second.close()
    vi.useRealTimers()
  })
  const steps: string[] = []
  const begun = Promise.withResolvers<void>()
  const ofFirst = first.hold(async stolen => {
    if (steps.push('first sends') > 1) return
    begun.resolve()
    await once(stolen, 'abort')
  }, closed)
  await begun.promise
  const ofSecond = second.hold(async () => void steps.push('second sends'), closed)

  for (let question = 0; question < 20; question++) {
    answered = Promise.withResolvers<void>()
    // Not to the next timer, which may be one that an earlier file of this process has left.
    await vi.advanceTimersByTimeAsync(1000)
    await answered.promise
  }
  expect(steps).toEqual(['first sends'])

  // Without its channel, the first tab is as silent as a frozen one.
  first.close()
  await vi.advanceTimersByTimeAsync(5000)
  await Promise.all([ofFirst, ofSecond])
  expect(steps).toEqual(['first sends', 'second sends', 'first sends'])
})
