/** nginx and Caddy before a relay, with TLS and the manual's configurations. */
import { freePorts } from '../../../src/cli/start/listen.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { replaced, runCaddy, runNginx } from '../../setup/links/local-proxies.ts'
import { readText } from '../../setup/project.ts'
import { deployFile } from '../../setup/scrape.ts'

export interface ManualProxies {
  /** The relay's URL behind each. */
  readonly urls: { readonly nginx: string; readonly caddy: string }
  /** Its URL behind an nginx that has only its defaults. */
  readonly plainUrl: string
  stop(): Promise<unknown>
}

function printed(language: string, relay: string): string {
  const [, rest = ''] = readText('docs/operating/relay.md').split(`\`\`\`${language}\n`)
  return replaced(rest.slice(0, rest.indexOf('```')), [['127.0.0.1:4310', new URL(relay).host]])
}

export async function manualProxies(relay: string, folder: string): Promise<ManualProxies> {
  ensurePrograms({ nginx: 'nginx', caddy: 'caddy', openssl: 'openssl' })
  const [nginxPort = 0, caddyPort = 0] = await freePorts('127.0.0.1', 2)
  const locations = `${printed('nginx', relay)} location /plain/ { proxy_pass ${relay}; }`
  const nginxText = replaced(deployFile('nginx.conf'), [
    [/upstream dynamesh \{[^}]*\}/, ''],
    [/proxy_http_version[^]*/, `${locations} } }`]
  ])
  const host = 'localhost'
  const nginx = await runNginx(nginxText, { folder, host, port: nginxPort })
  const caddy = await runCaddy(printed('caddyfile', relay), { folder, host, port: caddyPort })
  return {
    urls: { nginx: `https://${host}:${nginxPort}/relay`, caddy: `https://${host}:${caddyPort}` },
    plainUrl: `https://${host}:${nginxPort}/plain`,
    stop: () => Promise.all([nginx.stop(), caddy.stop()])
  }
}
