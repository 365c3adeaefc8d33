/** What no device has a copy of waits for the backup stream. The test says when a piece has arrived. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineAction } from '../../../../src/app/actions/definition.ts'
import { agreeIn } from '../../../../src/app/agree/agree.ts'
import { hooksOf } from '../../../../src/store/extension/hooks.ts'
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
    const { surroundings, peer } = process
    void agreeIn<number>(surroundings, peer, 'n', (last = 0) => last + step).then(n => told.push(n))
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
