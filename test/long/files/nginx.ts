/** nginx before the file server, as it comes: it takes bodies of 1 MB, and buffers both ways. */
import { spawn } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { pollEvery } from '../../setup/poll.ts'
import { freePort } from './seaweed.ts'

/** Returns its URL. */
export async function startNginx(parent: string, inner: string): Promise<string> {
  const [folder, port] = [join(parent, 'nginx'), await freePort()]
  const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  mkdirSync(folder)
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; charset utf-8; charset_types application/json;
      ${kinds.map(kind => `${kind}_temp_path ${kind};`).join(' ')}
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass ${inner}; }
        location = /plain { client_max_body_size 0; proxy_pass ${inner}; }
      }
    }`
  )
  const flags = ['-p', folder, '-c', 'nginx.conf', '-e', 'nginx.log']
  endWithThisProcess(spawn('nginx', flags, { stdio: 'ignore' }))
  const url = `http://127.0.0.1:${port}`
  await pollEvery(100, 'nginx', () => fetch(url).then(Boolean, () => false))
  return url
}
