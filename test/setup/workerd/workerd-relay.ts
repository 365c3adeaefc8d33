/** The relay in real workerd, on loopback, with the starter's bindings. It can reach no other machine. */
import assert from 'node:assert/strict'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { build, type Rolldown } from 'vite'
import { endWithThisProcess } from '../processes/own-children.ts'
import { readText } from '../project.ts'
import { installWorkerd } from './install.ts'
import type { Meters, ProbedOptions } from './probed-worker.ts'

export interface WorkerdRelay {
  readonly url: string
  readonly child: ChildProcess
  /** Calls a route of `probed-worker.ts`. */
  readonly probe: (command?: string) => Promise<Meters>
  readonly log: () => string
  readonly kill: () => Promise<void>
}

interface WranglerConfig {
  readonly compatibility_date: string
  readonly durable_objects: { readonly bindings: readonly { name: string; class_name: string }[] }
}

let prepared: Promise<[program: string, script: string]> | undefined

/**
 * A second start in the same folder finds the objects of the first. Only with `trustedCertificate`
 * can it reach a server on loopback.
 */
export async function workerdRelay(
  folder: string,
  options: ProbedOptions = {},
  trustedCertificate?: string
): Promise<WorkerdRelay> {
  const [program, script] = await (prepared ??= Promise.all([installWorkerd(), bundle()]))
  mkdirSync(join(folder, 'objects'), { recursive: true })
  writeFileSync(join(folder, 'relay.js'), script)
  writeFileSync(join(folder, 'config.capnp'), configText(trustedCertificate))
  writeFileSync(
    join(folder, 'main.js'),
    `import unsafe from 'workerd:unsafe'
    import { probedWorker } from './relay.js'
    const relay = probedWorker(${JSON.stringify(options)}, stub => unsafe.evict(stub, { webSockets: 'hibernate' }))
    export const { RelayTopic, RelayMailbox, RelayLedger, RelayAlbum } = relay
    export default { fetch: relay.fetch }`
  )
  const words = ['serve', 'config.capnp', '--experimental', '--verbose', '--control-fd=3']
  const child = spawn(program, words, { cwd: folder, stdio: ['ignore', 'pipe', 'pipe', 'pipe'] })
  endWithThisProcess(child)
  let log = ''
  for (const output of [child.stdout, child.stderr])
    output?.on('data', text => (log += String(text)))
  const ended = once(child, 'close')
  const [report] = (await Promise.race([
    once(child.stdio[3] as Readable, 'data'),
    ended
  ])) as unknown[]
  const port = /"port":(\d+)/.exec(String(report))?.[1]
  assert(port !== undefined, log)
  const origin = `http://127.0.0.1:${port}`
  return {
    url: `${origin}/relay`,
    child,
    log: () => log,
    probe: async (command = '') => {
      const response = await fetch(`${origin}/${command}`)
      assert(response.ok, log)
      return (await response.json()) as Meters
    },
    kill: async () => {
      child.kill('SIGKILL')
      await ended
    }
  }
}

async function bundle(): Promise<string> {
  const built = await build({
    configFile: false,
    logLevel: 'error',
    build: {
      write: false,
      minify: false,
      modulePreload: false,
      rolldownOptions: {
        input: join(import.meta.dirname, 'probed-worker.ts'),
        external: ['node:async_hooks'],
        preserveEntrySignatures: 'strict'
      }
    }
  })
  return (built as Rolldown.RolldownOutput).output[0].code
}

function configText(trustedCertificate: string | undefined): string {
  const network =
    trustedCertificate === undefined
      ? 'allow = []'
      : `allow = ["127.0.0.1/32"], tlsOptions = (trustedCertificates = [${JSON.stringify(trustedCertificate)}])`
  const config = JSON.parse(readText('web/starter-p2p/wrangler.json')) as WranglerConfig
  const { bindings } = config.durable_objects
  const bound = bindings.map(
    each => `(name = "${each.name}", durableObjectNamespace = "${each.class_name}")`
  )
  const classes = bindings.map(
    each => `(className = "${each.class_name}", uniqueKey = "${each.name}", enableSql = true)`
  )
  return `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (
        modules = [(name = "main.js", esModule = embed "main.js"), (name = "relay.js", esModule = embed "relay.js")],
        compatibilityDate = "${config.compatibility_date}",
        compatibilityFlags = ["unsafe_module", "nodejs_als"],
        bindings = [${bound.join()}],
        durableObjectNamespaces = [${classes.join()}],
        durableObjectStorage = (localDisk = "objects")
      )),
      (name = "objects", disk = (path = "objects", writable = true)),
      (name = "internet", network = (${network}))
    ],
    sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")]
  );`
}
