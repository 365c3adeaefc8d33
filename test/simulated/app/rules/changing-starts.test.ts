/** A function keeps failing after it has started a job, whose input differs in each run. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import type { ActionFailure } from '../../../../src/app/actions/types.ts'
import { startBackground } from '../../../../src/app/jobs/background.ts'
import { declaredIn } from '../../../../src/app/jobs/declarations.ts'
import type { JobTools } from '../../../../src/app/jobs/types.ts'
import { defineAction } from '../../../../src/entry/actions.ts'
import { Stage } from './stage.ts'

const minuteMs = 60_000
type Work = (tools: Pick<JobTools, 'step' | 'startJob'>) => Promise<void>

/** Runs `work` as a job or as an action's `apply`, and collects the inputs of the job `mail`. */
async function running(kind: 'job' | 'action', work: Work) {
  const stage = new Stage({ seed: 'starts', partitions: 8 })
  const mails: unknown[] = []
  const jobs = {
    mail: { run: (input: unknown) => mails.push(input) },
    work: { run: (_: unknown, tools: JobTools) => work(tools) }
  }
  const action = defineAction({ input: z.null(), decide: () => 1, apply: (_, of) => work(of) })
  const onError = (failure: unknown): void => void stage.failures.push(failure as ActionFailure)
  stage.addBackEnd(process => {
    const given = { ...process, teams: undefined, namesUnder: () => expect.unreachable(), onError }
    const background = startBackground(given, declaredIn({ jobs }, undefined))
    if (kind === 'action') stage.serve(process, { work: action })
    else process.environment.schedule(5000, () => void background.jobs.start('work'))
  }, {})
  await stage.cluster.comeUp()
  if (kind === 'action') stage.addDevice('ada', [], (_, actions) => void actions.send('work', null))
  const reports = () => stage.failures.filter(({ error }) => /startJob/.test(String(error)))
  return { cluster: stage.cluster, mails, reports }
}

test.each(['job', 'action'] as const)('a failing %s floods nobody, and still ends', async kind => {
  let [runs, isDown, hasEnded] = [0, true, false]
  const { cluster, mails, reports } = await running(kind, async ({ step, startJob }) => {
    await startJob('mail', { token: (runs += 1) })
    await step('bill', () => (isDown ? Promise.reject(new Error('503')) : undefined))
    hasEnded = true
  })
  await cluster.run(6 * minuteMs)
  expect(mails.length).toBeLessThanOrEqual(4)
  expect(reports()).toMatchObject([{ error: { code: 'ERR_USAGE' } }])
  isDown = false
  await cluster.runUntil(() => hasEnded && mails.length === runs, 6 * minuteMs)
  expect([hasEnded, mails.at(-1)]).toEqual([true, { token: runs }])
})

test('a job that works a list off, and fails now and then, is not slowed down', async () => {
  const unpaid = ['ada', 'ben', 'cleo', 'dan', 'eve']
  const { cluster, mails, reports } = await running('job', async ({ step, startJob }) => {
    await startJob('mail', unpaid[0])
    await step(`remind ${unpaid[0]}`, () => unpaid.shift())
    if (unpaid.length > 0) throw new Error('503')
  })
  await cluster.run(minuteMs)
  expect([mails, reports()]).toEqual([['ada', 'ben', 'cleo', 'dan', 'eve'], []])
})
