/** Runs the code of `web/examples/firm/README.md`. */
import { createServer } from 'node:http'
import { join } from 'node:path'
import express from 'express'
import { expect, onTestFinished, test } from 'vitest'
import type { Model } from '../../../../src/app/model/types.ts'
import type { ActionDefinition } from '../../../../src/entry/actions.ts'
import { nodejsListener } from '../../../../src/entry/http.ts'
import { openFiles, type FileReference } from '../../../../src/entry/nodejs-files.ts'
import {
  startServer,
  type AppServer,
  type DataTypeCollection,
  type Peer
} from '../../../../src/entry/server.ts'
import { collectionsOf, historyOf } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { cluster, listening, smallRing } from '../server/app.ts'
import { when } from './app.ts'
import { deviceAt, headersOf, userOf } from './devices.ts'
import { printed } from './printed.ts'

interface Firm {
  readonly jobs: DataTypeCollection<typeof job>
  readonly links: DataTypeCollection<string>
  readonly invoices: DataTypeCollection<{ number: number; customer: string; cents: number }>
}
type FirmModel = Model<Firm, 'boss' | 'technician', never, never>

const job = { customer: 'Cara', status: 'done', cents: 9000, photo: null as FileReference | null }
const firmModel = async (): Promise<FirmModel> =>
  (await printed<{ model: FirmModel }>('firm-model.mjs')).model

async function firmServer(model: FirmModel): Promise<AppServer<void, FirmModel>> {
  const mesh = await startServer({
    cluster: 'plumbers',
    data: join(await temporaryFolder(), 'data'),
    startAnew: true,
    login: request => userOf(request) && { user: userOf(request) },
    model
  })
  onTestFinished(mesh.stop)
  await mesh.teams.found('ada', 'Plumbers', { id: 'firm' })
  return mesh
}

test('a user who is no member founds no team, and reads nothing of the firm', async () => {
  const model = await firmModel()
  const app = await testApp({ model })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Plumbers', { id: 'firm' })
  const { peer, teams } = await app.logIn('eve')
  const { links } = collectionsOf(peer, model).team('firm')
  await expect(teams.found('Rivals')).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
  await expect(links.entries()).rejects.toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('a customer reads her own jobs and photos, and nothing else of the firm', async () => {
  const [model, folder] = [await firmModel(), await temporaryFolder()]
  const { jobsOf, loginOf, addJob } = await printed<{
    jobsOf: (peer: Peer, customer: string) => Firm['jobs']
    loginOf: (peer: Peer, user: string) => { user: string }
    addJob: (session: object, customer: string, picture: Blob) => Promise<void>
  }>('firm-customer.js')
  const mesh: AppServer<void, FirmModel> = await startServer({
    cluster,
    data: join(folder, 'data'),
    startAnew: true,
    login: request => userOf(request) && loginOf(mesh.peer, userOf(request)),
    model,
    peer: smallRing
  })
  onTestFinished(mesh.stop)
  await mesh.teams.found('ada', 'Plumbers', { id: 'firm' })
  const server = createServer()
  mesh.attach(server)
  const { url } = await listening(server)
  const sessionOf = async (user: string) => {
    const { peer, headers } = await deviceAt(url, user)
    const storage = join(folder, user)
    const files = await openFiles({
      url: `${url}/mesh/files`,
      user,
      headers: () => headers,
      storage
    })
    onTestFinished(() => files.close())
    return { peer, files }
  }
  const photoOf = async (peer: Peer, customer: string): Promise<FileReference> => {
    const { entries } = await jobsOf(peer, customer).entries()
    return entries[0]?.value.photo ?? expect.unreachable()
  }

  // A grant covers what continues its prefix with a colon or a slash.
  const others = ['dan', 'cara:2', 'cara/2']
  const ada = await sessionOf('ada')
  for (const customer of ['cara', ...others]) await addJob(ada, customer, new Blob([customer]))
  await when(ada.files.uploads(), ({ unsent }) => unsent.length === 0)
  await when(ada.peer.sync(), state => state === 'on the server')

  const cara = await sessionOf('cara')
  const photo = await cara.files.get(await photoOf(cara.peer, 'cara'))
  expect(await photo.text()).toBe('cara')
  const forbidden = { code: 'ERR_FORBIDDEN' }
  for (const other of others) {
    await expect(jobsOf(cara.peer, other).entries()).rejects.toMatchObject(forbidden)
    await expect(cara.files.get(await photoOf(mesh.peer, other))).rejects.toMatchObject(forbidden)
  }
  const ownJobs = jobsOf(cara.peer, 'cara')
  await expect(ownJobs.put('1', job)).rejects.toMatchObject(forbidden)
  const [id = ''] = await ownJobs.keys()
  await when(historyOf(jobsOf(ada.peer, 'cara'), id).live(), ({ lines }) => lines.length > 0)
  await expect(historyOf(ownJobs, id).lines()).rejects.toMatchObject(forbidden)
  const { jobs } = collectionsOf(cara.peer, model).team('firm')
  await expect(jobs.entries()).rejects.toMatchObject(forbidden)
})

test('a link shows one job and its photo without a login, until it is deleted', async () => {
  const [model, folder] = [await firmModel(), await temporaryFolder()]
  const { linkTo } = await printed<{ linkTo: (team: Firm, id: string) => Promise<string> }>(
    'firm-share.js'
  )
  const { showJob } = await printed<{
    showJob: (mesh: object, request: Request) => Promise<Response>
  }>('firm-link.js')
  const mesh = await firmServer(model)
  const server = createServer(
    express().get(
      '/job',
      nodejsListener((request: Request) => showJob(mesh, request))
    )
  )
  mesh.attach(server)
  const { url } = await listening(server)
  const files = await openFiles({
    url: `${url}/mesh/files`,
    user: 'ada',
    headers: () => headersOf('ada'),
    storage: join(folder, 'ada')
  })
  onTestFinished(() => files.close())
  const firm = collectionsOf(mesh.peer, model).team('firm')
  const photo = await files.add(firm.jobs.list, new Blob(['a boiler'], { type: 'image/png' }))
  const other = await files.add(firm.links.list, new Blob(['for the boss']))
  await when(files.uploads(), ({ unsent }) => unsent.length === 0)
  await firm.jobs.put('7', { ...job, status: '<b>done', photo })

  const link = url + (await linkTo(firm, '7'))
  const page = await (await fetch(link)).text()
  expect(page).toContain('Your job is &#60;b&#62;done.')
  const source = new URL(/src="(.+?)"/.exec(page)?.[1]?.replace('&amp;', '&') ?? '', link)
  expect(await (await fetch(source)).text()).toBe('a boiler')
  expect((await fetch(files.url(photo))).status).toBe(401)

  await firm.jobs.put('7', { ...job, photo: other })
  expect(await (await fetch(source)).text()).toMatch(/<p>Your job is done.<\/p>$/)
  for (const query of ['', '?secret=7', `?secret=${crypto.randomUUID()}`])
    expect((await fetch(`${url}/job${query}`)).status).toBe(404)
  await firm.links.clear()
  for (const ended of [link, source]) expect((await fetch(ended)).status).toBe(404)
})

test('invoice numbers have no gap, although actions are refused, concurrent and repeated', async () => {
  const model = await firmModel()
  const { actions } = await printed<{
    actions: (peer: Peer, teams: object) => { bill: ActionDefinition }
  }>('firm-actions.js')
  const failed = new Set<string>()
  const app = await testApp({
    model,
    onError: () => {},
    actions: (peer, teams): { bill: ActionDefinition } => {
      const { bill } = actions(peer, teams)
      // The first run of each action ends between its number and its invoice.
      const apply: ActionDefinition['apply'] = (plan, tools) => {
        if (failed.has(tools.id)) return bill.apply(plan, tools)
        failed.add(tools.id)
        return bill.apply(plan, { ...tools, update: () => Promise.reject(new Error('A crash')) })
      }
      return { bill: { ...bill, apply } }
    }
  })
  onTestFinished(app.stop)
  await app.teams.found('ada', 'Plumbers', { id: 'firm' })
  await app.teams.add('firm', 'ben', 'technician')
  const { jobs, invoices } = collectionsOf(app.peer, model).team('firm')
  for (const id of ['a', 'b', 'c']) await jobs.put(id, job)
  const billAs = async (user: string, id: string): Promise<string | undefined> => {
    const device = (await app.logIn(user)).actions
    return (await device.answer(await device.send('bill', id))).refusal?.reason
  }

  expect(await billAs('ben', 'a')).toBe('Only the boss may bill.')
  const reasons = await Promise.all(['a', 'unknown', 'b', 'a', 'c'].map(id => billAs('ada', id)))
  expect(new Set(reasons)).toEqual(
    new Set([undefined, 'The job is billed already.', 'The job is not done.'])
  )
  const { entries } = await invoices.in(String(new Date().getFullYear())).entries()
  expect(entries.map(({ value }) => value.number).toSorted((a, b) => a - b)).toEqual([1, 2, 3])
  expect(failed.size).toBe(3)
})

test('only the boss downloads the invoices, in their order and without a formula', async () => {
  const model = await firmModel()
  const { invoiceSheet } = await printed<{
    invoiceSheet: (mesh: object, request: Request) => Promise<Response>
  }>('firm-sheet.js')
  const mesh = await firmServer(model)
  await mesh.teams.add('firm', 'ben', 'technician')
  const invoices = collectionsOf(mesh.peer, model).team('firm').invoices.in('2026')
  await invoices.put('a', { number: 10, customer: '=1+1', cents: 9050 })
  await invoices.put('b', { number: 9, customer: 'Cara', cents: 100 })
  const askAs = (user: string): Promise<Response> =>
    invoiceSheet(mesh, new Request('http://localhost/?year=2026', { headers: headersOf(user) }))
  expect(await (await askAs('ada')).text()).toContain(
    `"Amount"\r\n9,"Cara",1\r\n10,"'=1+1",90.5\r\n`
  )
  for (const user of ['ben', 'eve', '']) expect((await askAs(user)).status).toBe(403)
  await mesh.peer.put([invoices.list, 'c'], null, 'no invoice')
  expect((await askAs('ada')).status).toBe(500)
})
