/** Tries the rules with real peers, whose disks and network are in memory. */
import { actionsOf, serveActions } from 'dynamesh/actions'
import { testCluster } from 'dynamesh/testing'
import { expect, onTestFinished, test } from 'vitest'
import { takersOf } from '../model.ts'
import { defineActions, grantsOf, type AppActions } from './rules.ts'

test('Ada cannot take a task that Ben took while she was offline', async () => {
  const cluster = await testCluster()
  onTestFinished(() => cluster.stop())
  serveActions(cluster.server, defineActions(cluster.server))
  const ada = await cluster.device({ user: 'ada', grants: grantsOf('ada') })
  const ben = await cluster.device({ user: 'ben', grants: grantsOf('ben') })
  const ofAda = actionsOf<AppActions>(ada, 'ada')
  const ofBen = actionsOf<AppActions>(ben, 'ben')
  const id = 'buy-tea'

  ada.cutNetwork(true)
  const late = await ofAda.send('take', { id })
  await ofBen.answer(await ofBen.send('take', { id }))
  ada.cutNetwork(false)

  expect((await ofAda.answer(late)).refusal?.reason).toBe('That task is taken already.')
  expect((await takersOf(ada).get(id)).value).toBe('ben')
}, 30_000)
