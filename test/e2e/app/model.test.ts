/** The rules of a model in a real Chromium: offline, through reloads, and without an action. */
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { collectionsOf } from '../../../src/entry/teams.ts'
import { boiler, model } from '../../nodejs/app/model/plumbers.ts'
import { realApp } from '../../nodejs/app/model/real-app.ts'
import { listening } from '../../nodejs/app/server/app.ts'
import { startBrowser } from '../../setup/launch.ts'
import { bundle } from '../../setup/tab-page.ts'

test('a technician changes only the status and notes of his own jobs, and no job gets malformed', async () => {
  const { mesh } = await realApp({ login: () => ({ user: 'ben' }), peer: { partitions: 1024 } })
  const { jobs } = collectionsOf(mesh.peer, model).team('firm')
  for (const id of ['boiler', 'drain', 'tap']) await jobs.put(id, boiler)
  await jobs.put('roof', { ...boiler, technician: 'cleo' })

  const script = await bundle(fileURLToPath(new URL('model/page.ts', import.meta.url)))
  const backEnd = createServer()
  mesh.attach(backEnd)
  let isOnline = true
  // Offline it serves the page alone, as a service worker would.
  const front = createServer((request, response) => {
    if (request.url === '/page.js')
      response.setHeader('content-type', 'text/javascript').end(script)
    else if (request.url?.startsWith('/mesh') !== true)
      response.end('<!doctype html><body><script type="module" src="/page.js"></script>')
    else if (isOnline) backEnd.emit('request', request, response)
    else request.destroy()
  }).on('upgrade', (request, socket, head) =>
    isOnline ? backEnd.emit('upgrade', request, socket, head) : socket.destroy()
  )
  const { url } = await listening(front)
  const browser = await startBrowser()
  onTestFinished(() => browser.close())
  const page = await browser.newPage()
  const field = (name: string) => page.getByLabel(name)
  const sees = (text: string | RegExp) => page.getByText(text).waitFor()

  await page.goto(url)
  await field('notes tap').waitFor()
  await sees('on the server')
  isOnline = false
  await page.reload()
  await field('status boiler').fill('done')
  await field('notes boiler').fill('New valve')
  await field('notes drain').fill('Written in a cellar')
  for (const [name, value, reason] of [
    ['address boiler', 'Oak 2', 'You may not change the field address.'],
    ['notes roof', 'Mine now', 'This is not your job.'],
    ['status tap', 'lost', 'The field status: Invalid option']
  ] as const) {
    await field(name).fill(value)
    await sees(reason)
    expect(await field(name).inputValue()).not.toBe(value)
  }
  expect(await page.locator('.open').count()).toBe(6)
  await sees('waiting for the network')

  await page.goto(`${url}/?old`)
  await field('status tap').fill('lost')
  await sees('waiting for the network')
  expect(await field('notes boiler').inputValue()).toBe('New valve')

  await jobs.update('boiler', old => old && { ...old, address: 'Elm 3' })
  await jobs.update('drain', old => old && { ...old, technician: 'cleo' })
  isOnline = true
  await page.goto(url)
  await sees(/This is not your job\..*Written in a cellar/)
  await sees(/The field status: Invalid option.*lost/)
  await page.locator('[aria-label="address boiler"][value="Elm 3"]').waitFor()
  for await (const { value } of jobs.watch('boiler')) if (value?.notes === 'New valve') break
  expect((await jobs.entries()).entries.map(({ value }) => value)).toEqual([
    { ...boiler, address: 'Elm 3', status: 'done', notes: 'New valve' },
    { ...boiler, technician: 'cleo' },
    { ...boiler, technician: 'cleo' },
    boiler
  ])
  expect(await page.getByRole('listitem').count()).toBe(2)
})
