/** What no device has a copy of waits for the backup stream. The test says when a piece has arrived. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/app/actions/definition.ts'
import { agreeIn } from '../../../../src/app/agree/agree.ts'
import { hooksOf } from '../../../../src/store/extension/hooks.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { Stage, type Process } from './stage.ts'

async function started() {
  const stage = new Stage({})
  await stage.addServers(1)
  const name = stage.addBackEnd(() => undefined)
  await stage.cluster.run(2000)
  const [process, waiting] = [stage.process(name) as Process, [] as (() => void)[]]
  hooksOf(process.peer).awaitBackup = () => new Promise(resolve => void waiting.push(resolve))
  const sendPiece = (): Promise<void> => {
    for (const resolve of waiting.splice(0)) resolve()
    return stage.cluster.run(1000)
  }
  return { stage, process, sendPiece }
}

test('numbers share a piece, and a read waits only for a change that is on its way', async () => {
  const { stage, process, sendPiece } = await started()
  const told: number[] = []
  const add = (step: number): Promise<void> => {
    const { environment, peer } = process
    void agreeIn<number>(environment, peer, 'n', (last = 0) => last + step).then(n => told.push(n))
    return stage.cluster.run(1000)
  }
  for (const step of [1, 1, 0]) await add(step)
  expect(told).toEqual([])
  await sendPiece()
  await add(0)
  expect(told).toEqual([1, 2, 2, 2])
})

test('an action is applied after one piece, and answered after the next', async () => {
  const { stage, process, sendPiece } = await started()
  const told: string[] = []
  const mail = defineAction({
    input: z.null(),
    decide: () => null,
    apply: () => void told.push('mail')
  })
  stage.serve(process, { mail })
  stage.addDevice('ben', [], async (_process, actions) => {
    await actions.answer(await actions.send('mail', null))
    told.push('answer')
  })
  await stage.cluster.run(8000)
  expect(told).toEqual([])
  await sendPiece()
  expect(told).toEqual(['mail'])
  await sendPiece()
  expect(told).toEqual(['mail', 'answer'])
})

/** Ben has sent three actions before a back end runs. `news` tells what has happened since its last call. */
async function backlog(decideMs: (number: number) => number = () => 0) {
  const { stage, process, sendPiece } = await started()
  const told: string[] = []
  const backlogs = { open: 0 }
  hooksOf(process.peer).beginBackupBacklog = () => {
    backlogs.open++
    return () => void backlogs.open--
  }
  stage.addDevice('ben', [], async (_process, actions) => {
    for (const number of [1, 2, 3])
      void actions
        .answer(await actions.send('mail', number))
        .then(() => told.push(`answer ${number}`))
  })
  await stage.cluster.run(8000)
  const mail = defineAction({
    input: z.number(),
    decide: async number => {
      await pause(process.environment, decideMs(number))
      told.push(`decision ${number}`)
      return number
    },
    apply: number => void told.push(`mail ${number}`)
  })
  const backEnd = stage.serve(process, { mail })
  await stage.cluster.run(2000)
  return { stage, backEnd, backlogs, sendPiece, news: () => told.splice(0).toSorted() }
}

test('an answer shares its segment with the decision of the next action', async () => {
  const { sendPiece, news, backlogs } = await backlog()
  expect([news(), backlogs.open]).toEqual([['decision 1'], 1])
  for (const expected of [
    ['decision 2', 'mail 1'],
    ['answer 1', 'decision 3', 'mail 2'],
    ['answer 2', 'mail 3'],
    ['answer 3']
  ]) {
    await sendPiece()
    expect(news()).toEqual(expected)
  }
  expect(backlogs.open).toBe(0)
})

test('a slow decision holds up no earlier answer, and waits for a segment of its own', async () => {
  const { stage, sendPiece, news } = await backlog(number => (number === 2 ? 5000 : 0))
  await sendPiece()
  await sendPiece()
  expect(news()).toEqual(['answer 1', 'decision 1', 'mail 1'])
  await stage.cluster.run(6000)
  expect(news()).toEqual(['decision 2'])
  await sendPiece()
  expect(news()).toEqual(['decision 3', 'mail 2'])
})

test('a back end that stops completes the action that it has decided ahead, and no other', async () => {
  const { backEnd, sendPiece, news } = await backlog()
  await sendPiece()
  expect(news()).toContain('decision 2')
  void backEnd.stop()
  for (let count = 0; count < 3; count++) await sendPiece()
  expect(news()).toEqual(['answer 1', 'answer 2', 'mail 2'])
})
