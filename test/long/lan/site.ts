/**
 * A site. This process is its switch, its router and the cloud.
 *
 *     machines 192.168.1.n ── router 192.168.1.1 ── uplink ── cloud 203.0.113.1
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { linkPackages } from '../../setup/linked-app.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'

export const routerIp = '192.168.1.1'
export const cloudIp = '203.0.113.1'
const steps = [
  ...stepsOf('docs/guides/peers.md').filter(({ heading }) => heading === 'At the edge'),
  ...stepsOf('web/examples/edge-box/README.md')
]
const programs: Shell[] = []

export const shell = (script: string): string =>
  execFileSync('sh', ['-ec', script], { encoding: 'utf8', stdio: 'pipe' })

export const passed = (step: string): void =>
  console.log(`ok  ${step} (${process.uptime().toFixed(0)} s)`)

export const printed = (program: Shell, text: string): Promise<void> =>
  poll(text, () => program.hasPrinted(text))

export function createLan(): void {
  assert.equal(process.pid, 1, 'This changes the network: start it by `npm run long -- lan`.')
  shell(`mount -t tmpfs tmpfs /run
    ip link set lo up
    ip address add ${cloudIp} dev lo
    ip link add lan type bridge mcast_snooping 0
    ip address add ${routerIp}/24 dev lan
    ip link set lan up`)
  linkPackages('/run')
  writeFileSync('/run/1970.js', 'Date.now = () => 30_000 + Math.floor(performance.now())')
}

/** The guide's first command that has these words. */
export function guideCommand(words: string): string {
  const step = steps.find(({ language, text }) => language === 'sh' && text.includes(words))
  return step?.text.trim() ?? assert.fail(`The guide has no command with ${words}.`)
}

export function guideFile(name: string): string {
  return steps.find(({ file }) => file === name)?.text ?? assert.fail(`The guide has no ${name}.`)
}

/** Makes a folder that can import dynamesh. */
export function folderWith(name: string, files: Readonly<Record<string, string>>): string {
  const folder = join('/run', name)
  mkdirSync(folder, { recursive: true })
  for (const [file, text] of Object.entries(files))
    writeFileSync(join(folder, file), text, { mode: 0o600 })
  return folder
}

export function run(folder: string, command: string, nodeOptions = ''): Shell {
  const script = command.replace(
    'npx dynamesh',
    `node '${join(projectFolder, 'dist/cli/main.js')}'`
  )
  const program = new Shell(folder, script, { NODE_OPTIONS: `--trace-warnings ${nodeOptions}` })
  programs.push(program)
  return program
}

/** Returns all that they have printed. */
export async function endPrograms(): Promise<string> {
  const ended = programs.splice(0)
  await Promise.all(ended.map(program => program.stop('SIGKILL')))
  return ended.map(({ output }) => output).join('\n')
}

/** A machine on the LAN. It begins without an address, and without a default route. */
export class Machine {
  readonly name: string
  readonly folder: string

  constructor(name: string, files: Readonly<Record<string, string>> = {}) {
    this.name = name
    this.folder = folderWith(name, files)
    shell(`ip netns add ${name}
      ip link add to-${name} type veth peer name eth0 netns ${name}
      ip link set to-${name} master lan up
      for link in lo eth0; do ip -n ${name} link set $link up; done`)
  }

  /** Sets the last byte of its address, or takes the address away. */
  at(host: number | undefined): this {
    shell(`ip -n ${this.name} -4 address flush dev eth0`)
    if (host !== undefined) shell(`ip -n ${this.name} address add 192.168.1.${host}/24 dev eth0`)
    // The router may remember the MAC address of an earlier story's machine at this address.
    shell('ip neighbour flush dev lan')
    return this
  }

  setUplink(isUp: boolean): this {
    shell(`ip -n ${this.name} route replace default via ${routerIp}
      ip -n ${this.name} route replace ${isUp ? `${cloudIp} via ${routerIp}` : `unreachable ${cloudIp}`}`)
    return this
  }

  run(command: string): Shell {
    return run(this.folder, `ip netns exec ${this.name} ${command}`)
  }

  runIn1970(command: string): Shell {
    return run(this.folder, `ip netns exec ${this.name} ${command}`, '--import /run/1970.js')
  }
}
