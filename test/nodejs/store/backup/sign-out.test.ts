/** A sign-out deletes the copies that a device would send again after a restore. */
import { expect, test } from 'vitest'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { addOne, backEnd, browserAt, countOf, listening } from '../../app/server/app.ts'
import { inFolder, newFolder } from './machines.ts'

test('the backup has the last edit of a device that has signed out', async () => {
  const { machine, environment } = await inFolder()
  // Nothing is sent unless somebody waits for it.
  const { mesh } = await machine({ backup: { delayMs: 600_000, takeoverMs: 3_600_000 } })
  const { server, url } = await listening()
  mesh.attach(server)
  const session = await (await browserAt(url))()
  await addOne(session.peer)
  await session.peer.forget()
  const data = await newFolder()
  const { code, stderr } = await runCommand(['restore', '--at', 'now', '--data', data], {
    environment
  })
  expect(code, stderr).toBe(0)
  expect(await countOf((await backEnd({ data })).mesh.peer)).toBe(1)
})
