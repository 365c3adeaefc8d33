/** The starter of 0.4.0 with today's package, by the files and commands that 0.4.0 has given it. */
import assert from 'node:assert/strict'
import { poll } from '../../setup/poll.ts'
import { Devices } from './devices.ts'
import { Ledger, type User } from './ledger.ts'
import { Machines } from './machines.ts'
import { Operator } from './operator.ts'

const [folder = ''] = process.argv.slice(2)
const [web, ...servers] = ['10.0.0.10', '10.0.0.1', '10.0.0.2', '10.0.0.3'] as const
const machines = new Machines(folder, web)
const operator = new Operator(folder, machines, ['test/long/production/four-machines.md'])
const devices = await Devices.start(folder, machines)
const ledger = new Ledger()
const proxySection = 'The proxy and its passwords'
const [withCaddy = ''] = operator.commands(proxySection)
let passwords = ''

try {
  await operator.follow('# An app of 0.4.0 on four machines')
  await operator.follow('The key')
  await startServers()
  operator.changeFiles(proxySection)
  await operator.follow('Deploying')
  passwords = await operator.run(withCaddy)
  const [ada, ben] = [await logIn('ada'), await logIn('ben')]
  await ledger.during([ada, ben], async () => machines.switchOff(servers[0]))
  for (const { window } of [ada, ben]) await ledger.isShownBy(window)
  console.log(`  two users work while a server loses its power (${ledger.summary})`)

  await assert.rejects(operator.run('bash back-up.sh'), /^Not saved: 10.0.0.1.backup$/m)
  await devices.leave(ben.window)
  for (const address of [web, ...servers.slice(1)]) machines.switchOff(address)
  await ledger.work(ada)
  await startServers()
  await operator.follow('Backup and restore')
  await operator.follow('Deploying')
  await operator.run(withCaddy.trim().split('\n').slice(-2).join('\n'))
  await ledger.isShownBy((await logIn('ben')).window)
  console.log(`  empty machines get the backup and the offline work (${ledger.summary})`)

  operator.changeFiles('Files in S3')
  await operator.run('npm run typecheck')
  await devices.leave(ada.window)
  assert.deepEqual(await devices.close(), [`${web}:443`])
  console.log('  the change for S3 compiles, and the devices have dialled only the proxy')
} catch (error) {
  console.log(machines.logs(), await devices.screens(), error)
  process.exitCode = 1
}
process.exit()

async function startServers(): Promise<void> {
  for (const address of [web, ...servers]) machines.add(address)
  await operator.follow('Starting the servers')
  await poll('three members', async () => {
    const members = await operator.run('on 10.0.0.1 members').catch(() => '')
    return members.match(/\bup\b/g)?.length === 3
  })
}

async function logIn(name: string): Promise<User> {
  const password = new RegExp(`^${name}: (.+)$`, 'm').exec(passwords)?.[1] ?? assert.fail(name)
  return { name, window: await devices.open('', { httpCredentials: { username: name, password } }) }
}
