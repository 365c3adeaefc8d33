/** A history beside a quota, and the erasure of one entry. */
import { assert, expect, onTestFinished, test, vi } from 'vitest'
import { queueLists } from '../../../../src/app/jobs/stored.ts'
import { stuckList } from '../../../../src/app/keys/action-keys.ts'
import { Recounts } from '../../../../src/app/quota/recounts.ts'
import type { InnerTeamServer } from '../../../../src/app/teams/team-server.ts'
import { logOf } from '../../../../src/dynamo/core/log-name.ts'
import type { ActionDefinitions } from '../../../../src/entry/actions.ts'
import { eraseEntry, resolveConflicts } from '../../../../src/entry/server.ts'
import { collectionsOf, historyOf } from '../../../../src/entry/teams.ts'
import { testApp, type TestAppOptions } from '../../../../src/entry/testing.ts'
import { Expiry } from '../../../../src/store/engine/driver/expiry.ts'
import { hooksOf } from '../../../../src/store/extension/hooks.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { editApart } from '../../../setup/conflicts.ts'
import { until } from '../../../setup/until.ts'
import { boiler, model } from './firm.ts'

const stored = { w: 1, sloppy: false }
const large = { ...boiler, notes: 'x'.repeat(20_000) }

async function firmWith(options: TestAppOptions<typeof model, ActionDefinitions> = {}) {
  const app = await testApp({ model, ...options })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Plumbers', { id: 'firm' })
  const ada = await app.logIn('ada')
  const { jobs } = collectionsOf(app.peer, model).team('firm')
  const { counts } = (app.teams as unknown as InnerTeamServer).enforcement
  const usedBytes = async () => {
    await app.settled()
    await counts?.recount('team:firm')
    return (await app.teams.spaceOf('firm')).bytes
  }
  return { app, jobs, adasJobs: collectionsOf(ada.peer, model).team('firm').jobs, usedBytes }
}

test('each delete frees space in a full team, whose history keeps the deleted values', async () => {
  const { app, jobs, adasJobs, usedBytes } = await firmWith()
  await app.teams.setSpace('firm', 60_000)
  for (const id of ['a', 'b']) await adasJobs.put(id, large, stored)
  await usedBytes()
  await expect(adasJobs.put('c', large, stored)).rejects.toMatchObject({ code: 'ERR_REJECTED' })
  await adasJobs.delete('a', stored)
  expect(await usedBytes()).toBeLessThan(21_000)
  await adasJobs.put('c', large, stored)
  expect((await historyOf(jobs, 'a').lines())[0]).toMatchObject({ type: 'deleted', before: large })
})

test('the log warns before a history lacks values and when it does, and an erasure frees it', async () => {
  const { app, jobs, adasJobs, usedBytes } = await firmWith()
  const warn = vi.spyOn(hooksOf(app.peer).engine?.logger ?? assert.fail(), 'warn')
  const lacksValues = async (id: string, job = boiler) => {
    await usedBytes()
    await adasJobs.put(id, job, stored)
    await app.settled()
    return (await historyOf(jobs, id).lines()).map(line => line.lacksValues === true)
  }
  await app.teams.setSpace('firm', 50_000)
  await adasJobs.put('a', large, stored)
  await adasJobs.delete('a', stored)
  expect(await lacksValues('b', large)).toEqual([false])
  for (const id of ['c', 'd']) expect(await lacksValues(id)).toEqual([true])
  expect(warn.mock.calls).toMatchObject([
    [expect.stringContaining('has nearly reached'), { account: 'team:firm' }],
    [expect.stringContaining('has reached'), { account: 'team:firm' }]
  ])
  await eraseEntry(app.peer, jobs, 'a')
  expect(await lacksValues('e')).toEqual([false])
})

test('a history keeps its quota between two recounts', async () => {
  const { app, jobs, usedBytes } = await firmWith()
  await app.teams.setSpace('firm', 50_000)
  await usedBytes()
  vi.spyOn(Recounts.prototype, 'finish').mockResolvedValue()
  for (const letter of 'abc') await jobs.put('a', { ...boiler, notes: letter.repeat(20_000) })
  const lines = await historyOf(jobs, 'a').lines()
  expect(lines.map(({ lacksValues }) => lacksValues === true)).toEqual([true, false, false])
})

test('an erased entry leaves no history or shared text, and its neighbours keep theirs', async () => {
  const { app, jobs } = await firmWith()
  const archive = jobs.in('2026')
  for (let visits = 0; visits < 120; visits++) await archive.put('a', { ...boiler, visits })
  await archive.put('ab', boiler)
  await jobs.put('a', boiler)
  const log = logOf(keyBytes([archive.list, 'a']))
  await app.peer.put([log, 'edit'], null, 'Gas smell')
  await eraseEntry(app.peer, archive, 'a')
  await app.settled()
  expect(await archive.keys()).toEqual(['ab'])
  expect((await app.peer.range(log)).entries).toEqual([])
  expect(await historyOf(archive, 'a').lines()).toEqual([])
  expect(await historyOf(archive, 'ab').lines()).toHaveLength(1)
  expect(await historyOf(jobs, 'a').lines()).toHaveLength(1)
  await expect(eraseEntry(app.peer, jobs, undefined as never)).rejects.toMatchObject({
    code: 'ERR_OPTIONS'
  })
})

test('an entry that is erased between its expiry and the sweep gets no record', async () => {
  const { app, jobs } = await firmWith()
  // The sweep is late, as while the servers' clocks disagree.
  const wakeSweep = vi.spyOn(Expiry.prototype, 'stored').mockReturnValue()
  onTestFinished(() => wakeSweep.mockRestore())
  await jobs.put('a', boiler, { expiresAt: Date.now() + 1 })
  await until(async () => (await jobs.keys()).length === 0)
  await eraseEntry(app.peer, jobs, 'a')
  wakeSweep.mockRestore()
  await jobs.put('b', boiler, { expiresAt: Date.now() + 1 })
  await until(async () => (await historyOf(jobs, 'b').lines())[0]?.via === 'expiry')
  expect(await historyOf(jobs, 'a').lines()).toEqual([])
})

test('an erasure takes the values and the note of a stuck hook, and calls no hook', async () => {
  const error = Object.assign(new Error('Ben has no mailbox.'), { retryAfterMs: 3_600_000 })
  const hook = vi.fn<() => Promise<void>>().mockRejectedValue(error)
  const { app, jobs } = await firmWith({ onChange: { jobs: hook }, onError() {} })
  const queued = async () =>
    (await Promise.all([...queueLists, stuckList].map(list => app.peer.range(list)))).flatMap(
      page => page.entries
    )
  for (const job of [boiler, large]) await jobs.put('a', job)
  await app.settled()
  expect(await queued()).toHaveLength(3)
  await eraseEntry(app.peer, jobs, 'a')
  hook.mockClear()
  await app.settled()
  expect([await queued(), await historyOf(jobs, 'a').lines()]).toEqual([[], []])
  expect(hook).not.toHaveBeenCalled()
})

test('a choice and a dismissal each leave a record, and an erasure takes those too', async () => {
  const { app, jobs, adasJobs } = await firmWith()
  await jobs.put('a', boiler)
  await editApart(jobs, 'a', { notes: 'tap', status: 'lost' }, { notes: 'pipe', status: 'done' })
  const { conflicts } = await adasJobs.get('a')
  await resolveConflicts(adasJobs, 'a', conflicts?.status, { ...stored, value: 'lost' })
  await resolveConflicts(adasJobs, 'a', conflicts?.notes, stored)
  await app.settled()
  expect((await historyOf(jobs, 'a').lines()).slice(0, 2)).toMatchObject([
    { user: 'ada', fields: ['notes'], before: { notes: 'tap' }, after: { notes: 'pipe' } },
    { user: 'ada', fields: ['status'], before: { status: 'done' }, after: { status: 'lost' } }
  ])
  await eraseEntry(app.peer, jobs, 'a')
  for await (const { key } of app.peer.keys())
    expect(Buffer.concat((await app.peer.get(key)).values).toString()).not.toContain('"tap')
})
