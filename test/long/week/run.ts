/**
 * `npm run long -- week`: an operator's first week on the starter, by the commands of the manual.
 * Ben's phone and Cleo's are offline with unsent work from Monday to Sunday. The ledgers say what
 * each team must show, and the words of `cleos` must leave the server's disk.
 */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { chromium } from 'playwright'
import { BuiltStarter } from '../../setup/app/built-starter.ts'
import { stepsOf } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { poll } from '../../setup/poll.ts'
import { Ledger } from '../production/ledger.ts'
import { MediaWindow } from '../production/media-window.ts'
import { Operator } from './operator.ts'

interface Team {
  id: string
  readonly name: string
  readonly ledger: Ledger
}

const password = 'only for this run'
const [data, withModel] = ['--data data', '--model model.ts --data data']
const cleos = {
  name: 'Cleo Quixby',
  email: 'cleo@tasks.example',
  task: 'See Dr. Zwolle',
  comment: 'My number is 555-0199',
  photo: 'bytes of the picture by C.',
  unsent: 'Written on the plane'
}
const flat: Team = { id: '', name: 'Flat', ledger: new Ledger() }
const trip: Team = { id: '', name: 'Trip', ledger: new Ledger() }

const starter = await BuiltStarter.copy()
await starter.build()
const server = await starter.start('data')
const browser = await chromium.launch(launchOptions())
const operator = new Operator(starter.folder)
let ada: MediaWindow
let ben: MediaWindow
let cleo: MediaWindow

try {
  const days = { work, leave, correct, bringBack, transfer, erase, undoAgain, comeBack }
  for (const [name, day] of Object.entries(days)) {
    console.log(`\n${Math.round(process.uptime())} s: ${name}`)
    await day()
  }
  console.log(`\n${Math.round(process.uptime())} s: passed`)
} catch (error) {
  for (const page of browser.contexts().flatMap(context => context.pages()))
    console.log(page.url(), await page.locator('body').ariaSnapshot().catch(String))
  console.log(server.output, error)
  process.exitCode = 1
} finally {
  await Promise.all([browser.close(), server.stop('SIGKILL')])
  rmSync(starter.folder, { recursive: true, force: true })
}

async function work(): Promise<void> {
  ;[ada, ben, cleo] = await Promise.all([
    enter('signup', 'ada@tasks.example', 'Ada'),
    enter('signup', 'ben@tasks.example', 'Ben'),
    enter('signup', cleos.email, cleos.name)
  ])
  await cleo.addWithPhoto(cleos.task, 'small', cleos.photo)
  await found(flat)
  await ada.addWithPhoto('Pain the hall', 'small')
  await ada.add('By a brush')
  await ada.addWithPhoto('Fix the tap', 'small')
  await ada.press('Fix the tap', 'Take')
  await ben.comment('Fix the tap', 'It drips')
  await cleo.comment('Pain the hall', cleos.comment)
  flat.ledger.note('Pain the hall', { hasFile: true, comments: [byCleo()] })
  flat.ledger.note('By a brush')
  flat.ledger.note('Fix the tap', { hasFile: true, taker: 'Ada', comments: ['Ben It drips'] })
  await isShown(flat, ada, ben, cleo)

  await found(trip)
  await ben.addWithPhoto('Book the train', 'small')
  await cleo.add('Pack')
  await ada.comment('Pack', 'Boots too')
  await cleo.comment('Book the train', cleos.comment)
  trip.ledger.note('Book the train', { hasFile: true, comments: [byCleo()] })
  trip.ledger.note('Pack', { comments: ['Ada Boots too'] })
  await isShown(trip, ada, ben, cleo)

  // An erasure leaves the copies on devices, so nobody else looks at this photo yet.
  for (const window of [ada, ben]) await window.show(flat.name)
  await cleo.addWithPhoto('Find a map', 'small', cleos.photo)
  trip.ledger.note('Find a map', { hasFile: true })
}

/** The ledgers learn of this work only when Ben is back. */
async function leave(): Promise<void> {
  await Promise.all([ben.goOffline(), cleo.goOffline()])
  await ben.show(flat.name)
  for (const title of ['Pain the hall', 'By a brush', 'Fix the tap']) await ben.tick(title)
  await ben.press('By a brush', 'Take')
  await ben.addWithPhoto('Buy tape', 'small')
  await ben.show(trip.name)
  await ben.tick('Book the train')
  await ben.comment('Pack', 'And a tent')
  await ben.addWithPhoto('Buy maps', 'small')

  await cleo.show(flat.name)
  await cleo.comment('By a brush', cleos.unsent)
  await cleo.press('Pain the hall', 'Take')
  await cleo.addWithPhoto(cleos.unsent, 'small', cleos.unsent)
  await cleo.show(`${cleos.name}'s team`)
  await cleo.tick(cleos.task)
  for (const window of [ben, cleo]) await window.sees('waiting for the network')
  await operator.types(`dynamesh backup night.tar.gz --without key ${data}`, /saved/)
}

async function correct(): Promise<void> {
  const tasks = await operator.exported(`--team ${flat.id} --collection tasks`)
  const { list, id } = tasks.find(task => JSON.stringify(task).includes('Pain')) ?? assert.fail()
  const put = `dynamesh put '${JSON.stringify([list, id])}' --value '{"title":"Paint the hall"}'`
  await operator.types(`${put} ${data}`, /--model/, 64)
  await operator.types(`${put} ${withModel}`, /title: "Pain the hall" -> "Paint the hall"/)
  flat.ledger.change('Pain the hall', { title: 'Paint the hall' })

  const page = await (await browser.newContext()).newPage()
  await operator.inConsole(page, async () => {
    await page.getByLabel('Find a list, an id or a user').fill(flat.name)
    await page
      .locator('details', { hasText: /^tasks/ })
      .getByRole('button')
      .click()
    await page.getByRole('cell', { name: 'By a brush' }).click()
    await page.getByLabel('title', { exact: true }).fill('Buy a brush')
    await page.getByRole('button', { name: 'Save' }).click()
    await page.getByRole('cell', { name: 'Buy a brush' }).waitFor()
  })
  flat.ledger.change('By a brush', { title: 'Buy a brush' })
  await isShown(flat, ada)
}

async function bringBack(): Promise<void> {
  await ada.press('Fix the tap', 'Remove photo')
  await ada.task('Fix the tap').getByRole('figure').waitFor({ state: 'detached' })
  await ada.press('Fix the tap', 'Delete')
  await ada.add('Call the landlord')
  flat.ledger.note('Call the landlord')
  await deleteTrip()

  // The archive of an app goes only into an empty folder. Its store merges like that of a server.
  await operator.types(`dynamesh restore night.tar.gz ${data}`, /dynamesh undo/, 78)
  await operator.types(
    `tar -xzf night.tar.gz server.backup; dynamesh restore server.backup ${data}`,
    /kept out \d+ values.*dynamesh undo/,
    65
  )
  assert.equal(await ada.task('Fix the tap').count(), 0)
  assert.equal(await operator.may(`dynamesh export --team ${trip.id} ${withModel}`), false)

  const undo = `dynamesh undo night.tar.gz --team ${flat.id} --only-deleted ${data}`
  await operator.types(undo, /1 to bring back, 0 to change, 0 to delete/, 64)
  // The photo is still in the server's trash, so no file has to come back.
  await operator.types(`${undo} --yes`, /1 to bring back, .* unchanged\ndone/)
  await operator.types(`${undo} --yes`, /0 to bring back/)
  await isShown(flat, ada)

  const byName = `dynamesh undo night.tar.gz --team Trip ${withModel}`
  await operator.types(byName, new RegExp(`the ids ${trip.id}`), 1)
  await undoTrip(/the deleted team "Trip"[^]*2 files to bring back\ndone/)
  await isShown(trip, ada)
  await ada.sees('Members (3)')
}

async function transfer(): Promise<void> {
  await operator.types(`dynamesh export flat.jsonl --team ${flat.id} ${withModel}`, /10 entries/)
  await operator.types(`dynamesh import flat.jsonl ${withModel}`, /0 added, 0 changed, 10 unch/)

  const save = (done: string): void =>
    writeFileSync(
      join(starter.folder, 'rows.json'),
      `\uFEFF[\r\n{"id":1,"title":"Wash the stairs"},\r\n\r\n{"id":2,"title":"Müll","done":${done}}\r\n]`
    )
  const rows = `dynamesh import rows.json --team ${flat.id} --collection tasks ${withModel}`
  save('"perhaps"')
  await operator.types(rows, /line 4.*"done" is no flag.*Nothing was written/, 64)
  save('true')
  await operator.types(rows, /2 added, 0 changed/)
  await operator.types(rows, /0 added, 0 changed, 2 unchanged/)
  flat.ledger.note('Wash the stairs')
  flat.ledger.note('Müll', { isDone: true })
  await isShown(flat, ada)
}

async function erase(): Promise<void> {
  const { unsent: _, ...stored } = cleos
  assert.deepEqual(cleosWordsOnDisk(), Object.values(stored))
  await operator.types(
    `dynamesh erase ${cleos.email} --dry-run ${data}`,
    /has no entry, file or team/
  )
  const { text: lookUp } =
    stepsOf('docs/operating/fixing-data.md').find(({ text }) => text.includes('accounts find')) ??
    assert.fail()
  const findCleo = lookUp.trim().replace('npx ', '').replace('ben@', 'cleo@')
  const user = (await operator.types(findCleo, /^\w+\n$/)).trim()
  await operator.types(`dynamesh export --user ${user} --own-entries ${withModel}`, /6 entries/)
  await operator.types(`dynamesh erase ${user} --entries --yes ${data}`, /is erased[^]*2 files/)
  flat.ledger.change('Paint the hall', { comments: [] })
  trip.ledger.change('Book the train', { comments: [] })
  trip.ledger.change('Find a map', { hasFile: false })
  await isShown(flat, ada)
  await ada.sees('Members (2)')
}

/** The backup and the export are from before the erasure. */
async function undoAgain(): Promise<void> {
  await deleteTrip()
  await undoTrip(/1 file to bring back[^]*erased/)
  await operator.types(`dynamesh import flat.jsonl ${withModel}`, /0 added.*2 of erased users/)
  await isShown(trip, ada)
  await ada.sees('Members (2)')
}

async function comeBack(): Promise<void> {
  for (const { page } of [ben, cleo]) await page.context().setOffline(false)
  await cleo.page.waitForURL('**/login')
  await cleo.enter(cleos.email, password)
  await cleo.sees('Invalid email or password')

  flat.ledger.change('Paint the hall', { isDone: true })
  flat.ledger.change('Buy a brush', { isDone: true, taker: 'Ben' })
  flat.ledger.change('Fix the tap', { isDone: true })
  flat.ledger.note('Buy tape', { hasFile: true })
  trip.ledger.change('Book the train', { isDone: true })
  trip.ledger.change('Pack', { comments: ['Ada Boots too', 'Ben And a tent'] })
  trip.ledger.note('Buy maps', { hasFile: true })
  await ben.sees('on the server')
  const newDevice = await enter('login', 'ada@tasks.example')
  for (const team of [flat, trip]) {
    await isShown(team, ben, ada, newDevice)
    console.log(`  ${team.name} has ${team.ledger.summary} on three devices`)
  }
  await operator.types(`dynamesh compact ${data}`, /./)
  assert.deepEqual(cleosWordsOnDisk(), [])
  console.log("  no file of the server has Cleo's name, address, texts or photos")
  for (const { complaints } of [ada, ben, cleo, newDevice]) assert.deepEqual(complaints, [])
}

async function enter(form: string, email: string, ...name: [string?]): Promise<MediaWindow> {
  const window = new MediaWindow(await starter.newDevice(browser))
  await window.page.goto(`${starter.url}/${form}`)
  await window.enter(email, password, ...name)
  await window.sees('on the server')
  return window
}

async function found(team: Team): Promise<void> {
  await ada.answer(ada.button('New team'), team.name)
  await ada.page.getByLabel('Team').locator('option:checked', { hasText: team.name }).waitFor({
    state: 'attached'
  })
  team.id = await ada.page.getByLabel('Team').inputValue()
  const link = await ada.invite()
  for (const guest of [ben, cleo]) {
    await guest.page.goto(link)
    await guest.join()
  }
}

async function deleteTrip(): Promise<void> {
  await ada.show(trip.name)
  await ada.unfold('Members')
  await ada.answer(ada.button('Delete team'))
  await ada.page.locator('option', { hasText: trip.name }).waitFor({ state: 'detached' })
  await ada.show(flat.name)
  // An undo refuses until the back end has erased the team's data.
  const look = `dynamesh undo night.tar.gz --team ${trip.id} --dry-run ${data}`
  await poll('the end of the team', () => operator.may(`${look} | grep 'the deleted team'`))
}

async function undoTrip(expected: RegExp): Promise<void> {
  await operator.types(`dynamesh undo night.tar.gz --team ${trip.id} --yes ${data}`, expected)
}

async function isShown({ name, ledger }: Team, ...windows: readonly MediaWindow[]): Promise<void> {
  for (const window of windows) {
    await window.show(name)
    await ledger.isShownBy(window)
  }
}

function byCleo(): string {
  return `${cleos.name} ${cleos.comment}`
}

function cleosWordsOnDisk(): readonly string[] {
  const files = readdirSync(join(starter.folder, 'data'), { recursive: true, withFileTypes: true })
    .filter(file => file.isFile())
    .map(file => readFileSync(join(file.parentPath, file.name)))
  return Object.values(cleos).filter(word => files.some(bytes => bytes.includes(word)))
}
