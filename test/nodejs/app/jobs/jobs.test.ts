/** Background jobs and schedules, as an app and its operator meet them. */
import { inspect } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { startBackground } from '../../../../src/app/jobs/background.ts'
import { declaredIn } from '../../../../src/app/jobs/declarations.ts'
import { queueLists, scheduleNamesKey } from '../../../../src/app/jobs/stored.ts'
import { defineAction, operateActions } from '../../../../src/entry/actions.ts'
import { testApp, type TestAppOptions } from '../../../../src/entry/testing.ts'
import type { ActionDefinitions } from '../../../../src/entry/actions.ts'
import { until } from '../../../setup/until.ts'
import { model } from '../model/plumbers.ts'
import { backEnd } from '../server/app.ts'

const hourMs = 3_600_000

async function appWith(options: TestAppOptions<typeof model, ActionDefinitions>) {
  const errors: unknown[] = []
  const app = await testApp({ model, onError: error => void errors.push(error), ...options })
  onTestFinished(app.stop)
  return { ...app, errors }
}

test('a job runs at its time, and once for its id', async () => {
  const sent: string[] = []
  const app = await appWith({ jobs: { mail: { run: (to: string) => sent.push(to) } } })
  await app.jobs.start('mail', 'later', { at: Date.now() + 2 * hourMs })
  await app.jobs.start('mail', 'now', { id: 'welcome' })
  await app.advanceClock(hourMs)
  expect(sent).toEqual(['now'])
  await app.jobs.start('mail', 'again', { id: 'welcome' })
  await app.advanceClock(hourMs)
  expect([sent, app.errors]).toEqual([['now', 'later'], []])
})

test('a schedule keeps the hour of its time zone when summer time begins', async () => {
  const times: string[] = []
  const app = await appWith({
    jobs: {
      digest: {
        schedule: '0 0 7 26-29 3 * 2088',
        timeZone: 'Europe/Berlin',
        run: (_, { dueAt }) => times.push(new Date(dueAt).toISOString().slice(8, 16))
      }
    }
  })
  await app.advanceClock(new Date('2088-04-01'))
  expect(times).toEqual(['26T06:00', '27T06:00', '28T05:00', '29T05:00'])
})

test('a failing job holds back no action, and a repeated action starts it once', async () => {
  const calls = { applies: 0, steps: 0, webhooks: 0 }
  let isDown = true
  const app = await appWith({
    jobs: {
      webhook: {
        async run(_, { step }) {
          await step('sign', () => (calls.steps += 1))
          if (isDown) throw new Error('503')
          calls.webhooks += 1
        }
      }
    },
    actions: () => ({
      finish: defineAction({
        input: z.string(),
        decide: id => id,
        async apply(id, { startJob }) {
          await startJob('webhook', id)
          if ((calls.applies += 1) === 1) throw new Error('once')
        }
      })
    })
  })
  const { actions } = await app.logIn('ben')
  expect(await actions.answer(await actions.send('finish', 'boiler'))).toEqual({})
  await app.settled()
  isDown = false
  await app.settled()
  expect(calls).toEqual({ applies: 2, steps: 1, webhooks: 1 })
})

test('a stuck job is listed without its input, and leaves nothing when it is abandoned', async () => {
  const app = await appWith({ jobs: { mail: { run: () => Promise.reject(new Error('550')) } } })
  const operator = operateActions(app.peer)
  await app.jobs.start('mail', { link: 'secret' })
  while ((await operator.stuck()).length === 0) await app.settled()
  const stuck = await operator.stuck()
  expect(stuck).toMatchObject([{ kind: 'job', name: 'mail', error: 'Error: 550' }])
  expect(inspect([stuck, app.errors], { depth: 9 })).not.toContain('secret')
  await operator.abandon(stuck[0]?.id ?? '')
  await until(async () => (await operator.stuck()).length === 0)
  for (const list of queueLists) expect((await app.peer.range(list)).entries).toEqual([])
  for await (const { key } of app.peer.keys())
    expect((await app.peer.get(key)).texts.join()).not.toContain('secret')
})

test('a job outlives its server, and a reload replaces its function', async () => {
  const failing = { jobs: { mail: { run: () => Promise.reject(new Error('down')) } }, onError() {} }
  const { mesh, data } = await backEnd(failing)
  await mesh.jobs.start('mail', 'ada')
  await mesh.stop()
  await backEnd({ ...failing, data })
  const { promise, resolve } = Promise.withResolvers<string>()
  await backEnd({ data, jobs: { mail: { run: resolve } } })
  expect(await promise).toBe('ada')
})

test('bad declarations and starts are refused', async () => {
  const run = (): void => undefined
  const schedules = ['daily', '0 0 31 2 *'].map(schedule => ({ run, schedule }))
  for (const mail of [run, null, ...schedules, { run, schedule: '@daily', timeZone: 'Mars' }])
    await expect(appWith({ jobs: { mail } as never })).rejects.toMatchObject({
      code: 'ERR_OPTIONS'
    })
  const { start } = (await appWith({ jobs: { mail: { run } } })).jobs
  const starts = await Promise.allSettled([
    start('mial'),
    start('mail', 1, { at: 60_000 }),
    start('mail', 1n),
    start('mail', 'x'.repeat(300_000))
  ])
  const codes = ['NOT_FOUND', 'OPTIONS', 'VALUE_NOT_SERIALIZABLE', 'VALUE_TOO_LARGE']
  expect(starts).toMatchObject(codes.map(code => ({ reason: { code: `ERR_${code}` } })))
})

test('a job has the time that it asks for', async () => {
  let attempts = 0
  const run = () => ++attempts > 1 || new Promise(() => {})
  const app = await appWith({ jobs: { slow: { run, timeoutMs: 1000 } } })
  await app.jobs.start('slow')
  await expect.poll(() => attempts).toBe(2)
  expect(inspect(app.errors)).toContain('has not ended in 1000 ms')
})

test('a list of hours runs once at each, on both days when the clocks change', async () => {
  const times: string[] = []
  const run = (_: unknown, { dueAt }: { dueAt: number }) =>
    times.push(new Date(dueAt).toISOString().slice(5, 13))
  const on = (day: string) => ({
    schedule: `0 0 2,14 ${day} * 2088`,
    timeZone: 'Europe/Berlin',
    run
  })
  const app = await appWith({ jobs: { spring: on('28 3'), autumn: on('31 10') } })
  await app.advanceClock(new Date('2088-11-02'))
  expect(times).toEqual(['03-28T01', '03-28T12', '10-31T00', '10-31T13'])
})

test('a run is made up after an outage, but not for a schedule that was taken out', async () => {
  const { peer } = await appWith({})
  const runs: string[] = []
  async function deployOn(day: string, ...names: string[]) {
    const jobs = names.map(
      name => [name, { schedule: '0 9 1 * *', run: () => runs.push(name) }] as const
    )
    const background = startBackground(
      {
        peer,
        teams: undefined,
        namesUnder: vi.fn(),
        onError: undefined,
        nowMs: () => Date.parse(day)
      },
      declaredIn({ jobs: Object.fromEntries(jobs) }, undefined)
    )
    await background.worker?.skipWaits()
    await until(async () => (await background.worker?.isSettled()) === true)
    await background.stop()
  }
  await deployOn('2088-07-20', 'invoices', 'mailing')
  await deployOn('2088-07-30', 'invoices')
  await deployOn('2088-08-20', 'invoices', 'mailing')
  expect(runs).toEqual(['invoices'])
})

test('a script without the option jobs takes no schedule out, but an app that serves does', async () => {
  const app = await backEnd({ jobs: { invoices: { schedule: '0 3 1 * *', run() {} } } })
  const namesAt = async ({ mesh }: typeof app) => (await mesh.peer.get(scheduleNamesKey)).texts[0]
  await until(() => namesAt(app))
  await app.mesh.stop()
  const next = await backEnd({ data: app.data })
  for (const vat of ['19', '20']) await next.mesh.peer.update('vat', () => vat)
  expect(await namesAt(next)).toBe('["invoices"]')
  await next.mesh.handle(new Request('http://localhost/mesh/health'), undefined)
  await until(async () => (await namesAt(next)) === '[]')
})

test('a start for later takes the place of a waiting one, and is reported after the run', async () => {
  const sent: string[] = []
  const app = await appWith({ jobs: { remind: { run: (text: string) => sent.push(text) } } })
  const nowMs = Date.now()
  const start = (id: string, text: string, inHours: number) =>
    app.jobs.start('remind', `${id} ${text}`, { id, at: nowMs + inHours * hourMs })
  for (const id of ['same', 'later', 'earlier', 'changed']) await start(id, 'old', 2)
  await start('same', 'old', 2)
  await start('later', 'new', 3)
  await start('earlier', 'new', 1)
  await start('changed', 'new', 2)
  await app.advanceClock(4 * hourMs)
  expect(sent.toSorted()).toEqual(['changed new', 'earlier new', 'later new', 'same old'])
  expect(app.errors).toEqual([])
  await start('same', 'again', 5)
  expect(app.errors).toMatchObject([
    { action: { name: 'remind' }, error: { code: 'ERR_CONFLICT' } }
  ])
})

test('a job that is tried again does not move a reminder back', async () => {
  const sent: string[] = []
  const [id, at] = ['visit 7', Date.now() + hourMs]
  const moved = Promise.withResolvers<void>()
  let attempts = 0
  const app = await appWith({
    jobs: {
      remind: { run: (day: string) => sent.push(day) },
      book: {
        async run(_input, { startJob }) {
          await startJob('remind', 'Tuesday', { id, at })
          if (++attempts === 1) await moved.promise.then(() => Promise.reject(new Error('503')))
        }
      }
    }
  })
  await app.jobs.start('book')
  await until(() => attempts === 1)
  await app.jobs.start('remind', 'Friday', { id, at: at + hourMs })
  moved.resolve()
  await until(() => attempts === 2)
  await app.advanceClock(3 * hourMs)
  expect(sent).toEqual(['Friday'])
})

test('a job rests for as long as its error asks, and is listed until it is retried', async () => {
  let attempts = 0
  const refusal = Object.assign(new Error('535'), { retryAfterMs: hourMs })
  let others = 0
  const app = await appWith({
    jobs: {
      mail: { run: () => ++attempts > 1 || Promise.reject(refusal) },
      other: { run: () => ++others > 3 || Promise.reject(new Error('503')) }
    }
  })
  const operator = operateActions(app.peer)
  await app.jobs.start('mail')
  await until(async () => (await operator.stuck()).length > 0)
  await app.jobs.start('other')
  await until(() => others > 3)
  expect(attempts).toBe(1)
  await operator.retry((await operator.stuck())[0]?.id ?? '')
  await until(() => attempts === 2)
})
