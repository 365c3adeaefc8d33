/** The app grows to three machines that share no file, and each is lost in turn. */
import assert from 'node:assert/strict'
import { poll } from '../../setup/poll.ts'
import {
  audit,
  deadServer,
  devices,
  enter,
  ledger,
  machines,
  operator,
  password,
  proxyCommands,
  replace,
  second,
  takeBucketPolicy,
  tell,
  third,
  threeServersAreUp,
  uploads,
  users,
  web,
  whileUsersWork
} from './stage.ts'
import { loadWholePage, Visitors } from './visitors.ts'

const [all, balancer] = [[web, second, third], '10.0.0.10']
const visitors = new Visitors(password)
/** Saves the build of a page that has not changed. */
const built = { IS_BUILT: '1' }
/** The tasks from before the hook. */
let unhooked = 0

export async function growToThree(): Promise<void> {
  addHook()
  await moveFiles()
  await addMachines()
  for (const machine of all) await lose(machine)
  await deployTwoVersions()
  await loseAll()
}

/** The hook counts its calls for each new task in a collection that no page shows. */
function addHook(): void {
  operator.edit('model.ts', 'collections: {', '$& hooked: { of: text() },')
  operator.edit('model.ts', 'const anyMember = {', "$& hooked: 'read',")
  const hook = `async tasks({ id, team, before, collections, update }) {
    if (!before) await update(collections.team(team).hooked, id, (calls = '') => calls + 'called;')
  }`
  operator.edit('server/app.ts', 'actions: defineActions,', `$& onChange: { ${hook} },`)
  unhooked = ledger.tasks
}

const underLoad = <T>(event: () => Promise<T>): Promise<T> =>
  whileUsersWork(() => visitors.during(event))

async function auditAll(text: string): Promise<void> {
  await audit(text)
  await visitors.haveOneAccountEach()
  const expected = Array.from({ length: ledger.tasks - unhooked }, () => 'called;')
  let calls: readonly string[] = []
  await poll('the hooks', async () => {
    calls = (await operator.run('app export --collection hooked')).match(/(called;)+/g) ?? []
    return calls.length >= expected.length
  })
  assert.deepEqual(calls, expected)
  tell(`  and ${calls.length} hooks, ${visitors.summary}`)
}

async function moveFiles(): Promise<void> {
  const heading = '1. Move the files into a bucket'
  const [deploy, policy] = operator.commands(heading)
  for (const { window } of [users.ada, users.ben]) await window.isInstalled()
  await operator.run(`${policy}${proxyCommands()}`)
  operator.changeFiles(heading)
  await operator.run(deploy)
  assert.deepEqual(uploads(), [])
  await takeBucketPolicy()
}

async function addMachines(): Promise<void> {
  for (const machine of [second, third, balancer]) machines.add(machine)
  await whileUsersWork(async () => {
    assert.equal((await operator.follow('2. Add two machines', built)).match(/ up /g)?.length, 3)
    operator.changeFiles('3. Put a balancer in front')
    operator.edit('machines.sh', `web=${web}`, `web=${balancer}`)
    await operator.run(proxyCommands())
    machines.float(balancer)
  })
  tell('the same app runs on three machines, behind a balancer')
}

async function deployTwoVersions(): Promise<void> {
  operator.edit('page/main.tsx', /\n$/, "\ndocument.documentElement.dataset['version'] = 'next'\n")
  operator.edit('page/style.css', /\n$/, '\n:root { --version: next }\n')
  await operator.run(`TO=${second} bash deploy.sh`)
  const versions = new Set<string>()
  await poll('both versions', async () => versions.add(await loadWholePage()).size === 2)
  // A new device keeps one version whole, whichever machines have answered its service worker.
  const { window } = await enter('ben', 'login')
  // The first rows came in the HTML. The service worker's page has none, so after this reload a row
  // shows that the device has the data.
  await window.isInstalled()
  await window.page.reload()
  await window.task('Buy tea').waitFor()
  await window.goOffline()
  await window.task('Buy tea').waitFor()
  const [script, style] = await window.page
    .locator('html')
    .evaluate(root => [
      root.dataset['version'] ?? '',
      getComputedStyle(root).getPropertyValue('--version')
    ])
  assert.equal(script, style)
  await devices.leave(window)
  await underLoad(() => operator.follow('Deploy a new version', built))
  for (const user of [users.ada, users.ben]) await user.window.takesNewVersion()
  await auditAll(
    'pages load whole while two versions run, and a deploy replaces one after the other'
  )
}

async function lose(machine: string): Promise<void> {
  await underLoad(async () => {
    await visitors.nextSignUp()
    machines.switchOff(machine)
    await deadServer('suspect')
  })
  await auditAll(`${machine} is lost for good, and the other two go on`)
  await assert.rejects(operator.run('bash deploy.sh', built), /is away. Replace it/)
  machines.add(machine)
  const commands = operator.commands('Replace a dead machine').join('')
  const chosen = machine === third ? commands : commands.replace('bash', `TO=${machine} bash`)
  await underLoad(() => operator.run(chosen, built).then(threeServersAreUp))
  tell('two commands replace it')
}

async function loseAll(): Promise<void> {
  await operator.follow('A nightly file')
  await devices.leave(users.ben.window)
  replace(...all)
  await ledger.work(users.ada)
  operator.edit('machines.sh', all.join(' '), web)
  await operator.follow('Deploy a new version', built)
  users.ben = await enter('ben', 'login')
  await operator.follow('2. Add two machines', built)
  await threeServersAreUp()
  await auditAll('all three are lost, and the continuous backup brings them back')
}
