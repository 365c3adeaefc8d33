/** `dynamesh actions`, over the control socket of a real peer that is also the back end. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { actionsOf, defineAction, serveActions } from '../../../src/entry/actions.ts'
import { controlServer } from '../../../src/platforms/nodejs/control/server.ts'
import { ringTools } from '../../../src/platforms/nodejs/control/ring-tools.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { eventually } from '../../setup/until.ts'

test('an operator lists a stuck action, retries it, abandons it, and pauses the back ends', async () => {
  const folder = await temporaryFolder()
  const peer = await startPeer({ cluster: 'shop', storage: 'memory', durable: true, listen: [] })
  const control = await controlServer(Object.assign(peer, ringTools(peer)), folder)
  onTestFinished(() => control.close(async () => {}))
  const run = (...words: readonly string[]) =>
    runCommand(['actions', ...words, '--data', folder], { folder })
  const apply = () => Promise.reject(new Error('550 no \u001B[2Jmailbox'))
  const invite = defineAction({ input: z.null(), decide: () => null, apply })
  serveActions(peer, { invite }, { onError() {} })
  expect((await run()).text).toBe('no action is stuck\n')

  const actions = actionsOf(peer, 'ada')
  const id = await actions.send('invite', null)
  await eventually(() => expect(actions.live().snapshot().stuck?.id).toBe(id))
  const { text } = await run()
  expect(text).toMatch(/invite of ada\n.*in apply.*\n.*550 no .*mailbox/)
  expect(text).not.toContain('\u001B')
  expect(JSON.parse((await run('--json')).text)).toMatchObject({ stuck: [{ id }], paused: false })
  expect((await run('retry', id)).code).toBe(0)
  expect((await run('abandon', id, '--user', 'ben')).stderr).toContain('No stuck action')
  expect((await run('abandon')).stderr).toContain('need the id')
  expect((await run('abandon', id)).code).toBe(0)
  expect((await actions.answer(id)).refusal?.code).toBe('abandoned')

  await run('pause')
  expect((await run()).text).toContain('the back ends are paused')
  await run('resume')
  expect((await run()).text).not.toContain('paused')
})
