/**
 * `dynamesh start`: runs a server until it is told to stop. It is the same peer as in a browser
 * tab, with other defaults. The command first checks its flags and ports, then creates the peer,
 * and then `serve` opens the *control socket*, by which other commands on this machine reach the
 * peer.
 */
import process from 'node:process'
import { StoreError } from '../../dynamo/core/errors.ts'
import { replicasMax, weightMax } from '../../dynamo/core/limits.ts'
import { exactMark } from '../../store/support/exact-mark.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { clusterOptions, hasInvite, isJoining } from '../access/cluster-options.ts'
import { inspectInDemo } from '../dev/demo/edge-inspector.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Flags, Invocation } from '../shell/invocation/command.ts'
import { readConfigFile } from '../start/config-file.ts'
import { controlClient } from '../access/control/client.ts'
import { controlServer } from '../../platforms/nodejs/control/server.ts'
import type { BackedUpPeer } from '../../platforms/nodejs/backup/server-backup.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import type { HttpPort, OpenHttpPort } from '../start/http-port.ts'
import { iceServersFrom } from '../start/ice-servers-file.ts'
import {
  checkPort,
  defaultPorts,
  hostAddress,
  listenAddresses,
  webRtcAddress
} from '../start/listen.ts'
import { clusterFlags, commonFlags, dataFolderDefault } from '../shell/invocation/shared-flags.ts'
import { checkMetricsPort } from '../start/metrics-flags.ts'
import { operate } from '../start/operate.ts'
import {
  reportEvents,
  reportJoined,
  reportMoves,
  reportReady,
  startLogger
} from '../start/start-report.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import { untilInterrupted, type Terminal } from '../shell/terminal/terminal.ts'

const portFlag = { kind: 'integer', value: 'PORT', min: 0, max: 65_535 } as const

/** Flags that are fields of the configuration file too. */
const configFlags: Flags = {
  data: {
    kind: 'text',
    value: 'FOLDER',
    help: `Folder for the data; made if it is not there. Default: ${dataFolderDefault}.`
  },
  ...clusterFlags,
  authority: {
    kind: 'list',
    value: 'ID',
    help: 'In place of a secret: what `dynamesh key` printed; may be repeated while the key is replaced.'
  },
  'ticket-file': {
    kind: 'text',
    value: 'FILE',
    help: 'With --authority: file with the output of `dynamesh ticket`. It is read again before the ticket expires.'
  },
  model: {
    kind: 'text',
    value: 'FILE',
    help: "The module that exports the app's model. It is run, and each write of a page is validated against it. Without it, a server takes no write from the pages of an app that has a model."
  },
  backup: {
    kind: 'text',
    value: 'PLACE',
    help: 'Bucket or folder for a continuous backup, encrypted with DYNAMESH_BACKUP_SECRET. An empty server without --join, --relay, --lan or an invite restores itself from it. Default: DYNAMESH_BACKUP.'
  },
  mailbox: {
    kind: 'switch',
    help: "Also sync with the group's encrypted mailbox at each relay, as pages do. An invite turns this on. Otherwise it needs --relay and --replicas all."
  },
  'no-mailbox': { kind: 'switch', help: "Do not use the mailboxes of an invite's relays." },
  files: {
    kind: 'switch',
    help: 'Also keep all files of the group, and put back those that a relay loses. Needs what --mailbox needs, and turns that on. It keeps at most 64 GiB, and deletes a file that the members have not needed for 30 days.'
  },
  lan: {
    kind: 'switch',
    help: 'Find the other peers on the local network by mDNS, and let https pages connect without a certificate. It listens on 0.0.0.0, and for WebRTC on the UDP port of --port.'
  },
  port: { ...portFlag, help: `TCP port; 0 for any free one. Default: ${defaultPorts.tcp}.` },
  'ws-port': {
    ...portFlag,
    help: `WebSocket port, for browsers; 0 for any free one. Default: ${defaultPorts.webSocket}.`
  },
  host: {
    kind: 'text',
    value: 'IP',
    help: 'Address to listen on. Default: 127.0.0.1, this machine only; 0.0.0.0 is all of its networks.'
  },
  announce: {
    kind: 'list',
    value: 'ADDR',
    help: 'Address to publish instead of those listened on, e.g. behind a proxy; may be repeated.'
  },
  proxy: {
    kind: 'list',
    value: 'IP',
    help: 'Address or network of a reverse proxy whose X-Forwarded-For is trusted; may be repeated.'
  },
  'ice-servers-file': {
    kind: 'text',
    value: 'FILE',
    help: 'JSON file with the STUN and TURN servers for WebRTC, like [{"urls": "stun:edge.example"}]. It is read again when they are needed, so credentials may expire. Default: none.'
  },
  'metrics-port': {
    ...portFlag,
    help: 'HTTP port for /metrics (Prometheus), /health and /ready; 0 for any free one. Default: none.'
  },
  'metrics-host': {
    kind: 'text',
    value: 'IP',
    help: 'Address of that port, which has no login. Default: 127.0.0.1, whatever --host is.'
  },
  'http-port': {
    ...portFlag,
    help: 'Port for keys, collections and feeds over HTTP; 0 for any free one. Default: none.'
  },
  'http-token-file': {
    kind: 'text',
    value: 'FILE',
    help: 'File with the token for that port, which `dynamesh secret` makes. The token may read and write every key. To replace it, add the new token on a further line, restart, move your programs over, and take the old one out.'
  },
  'http-host': {
    kind: 'text',
    value: 'IP',
    help: 'Address of that port, which has no TLS. Default: 127.0.0.1, whatever --host is.'
  },
  'http-collections': {
    kind: 'text',
    value: 'FILE',
    help: 'JavaScript module that exports `collections`, the options of each by its name. Without it, HTTP can only read collections.'
  },
  weight: {
    kind: 'integer',
    value: 'WEIGHT',
    min: 0,
    max: weightMax,
    help: 'Share of the ring relative to other peers. A start that changes the weight or the zone warns, and names the former values, which undo the change. Default: that of the last run, or 4.'
  },
  zone: {
    kind: 'text',
    isName: true,
    value: 'NAME',
    help: 'Failure zone; the owners of a key are in different zones while there are enough. Default: that of the last run.'
  },
  'keys-max': {
    kind: 'integer',
    value: 'COUNT',
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    help: 'Keys that this peer may store. It warns from 80 % of them on. Default: 10000000.'
  },
  r: {
    kind: 'integer',
    value: 'R',
    min: 1,
    max: replicasMax,
    help: 'Replies that a get waits for by default. Default: a majority of --replicas, so 2 of 3.'
  },
  w: {
    kind: 'integer',
    value: 'W',
    min: 1,
    max: replicasMax,
    help: 'Durable acknowledgements that a put waits for by default. Default: a majority of --replicas, so 2 of 3.'
  }
}

export const startCommand: Command = {
  name: 'start',
  summary: 'Run a peer on this machine.',
  description: [
    'Runs until Ctrl-C or SIGTERM, then stops cleanly with exit code 0; the data and the place in the ring stay. It starts also when no address of --join answers, and keeps trying.',
    'Without a secret the cluster stays on this machine: it listens on 127.0.0.1. With --secret-file, --host 0.0.0.0 lets other machines in that know the secret.',
    'A data folder belongs to its cluster, and to one peer at a time.',
    'With an invite link it is an always-on copy for that group. It is reached through the relays, and listens only if --lan, --host, --port, --ws-port or --announce is given.',
    "In a group with people, the always-on copy always uses the mailbox, and its invite file can keep the first link when the group gets a new one. The data folder has the copy's key in people.json, and the storage in a subfolder. Such a copy refuses --backup, because a continuous backup belongs to one link. A removed copy keeps its data, and `dynamesh status` says that it is no longer in the group.",
    'Let a service manager start node_modules/.bin/dynamesh, because npx ends without waiting for the peer.',
    'The command runs Node.js with --max-semi-space-size=8, which saves about 50 MB and costs a twentieth more CPU time at full load. It does not add that flag on Windows, under PM2, if your script hands on an open file, or if you give Node.js flags of your own. In those cases, put the flag into NODE_OPTIONS.'
  ],
  arguments: [],
  flags: {
    ...configFlags,
    config: {
      kind: 'text',
      value: 'FILE',
      help: 'JSON file with these flags as fields, --ws-port as "wsPort"; // begins a comment. Flags outrank it.'
    },
    quiet: {
      kind: 'switch',
      short: 'q',
      help: 'Say nothing on standard error but warnings and errors.'
    },
    ...commonFlags
  },
  examples: [
    ['dynamesh start --cluster shop', 'the first peer'],
    [
      'dynamesh start --cluster shop --data ./second --port 0 --ws-port 0 --join /ip4/127.0.0.1/tcp/4301/p2p/12D3Koo…',
      'another one on the same machine'
    ],
    [
      'dynamesh start --cluster shop --host 0.0.0.0 --secret-file shop.secret',
      'one that other machines can reach'
    ],
    [
      'dynamesh start --cluster shop --http-port 4304 --http-token-file http.token',
      'one that curl and Python can use'
    ],
    [
      'dynamesh start --cluster shop --secret-file shop.secret --lan',
      'one that finds the others on its LAN'
    ],
    ['dynamesh start --invite-file friends.link', 'an always-on copy for a group of browsers'],
    [
      'dynamesh start --config /etc/dynamesh.json',
      'with a file like {"cluster": "shop", "join": ["…"], "wsPort": 443}'
    ]
  ],
  run: async (commandLine, terminal) => {
    const config = commandLine.text('config')
    const invocation =
      config === undefined
        ? commandLine
        : commandLine.withDefaults(await readConfigFile(terminal, config, configFlags))
    const data = namedPath(terminal, invocation.text('data') ?? dataFolderDefault)
    await refuseIfRunning(data)
    await checkMetricsPort(invocation)
    const options = await peerOptions(invocation, terminal, data)
    const http = await checkedHttpPort(invocation, terminal, options)
    const modelFile = invocation.text('model')
    // With --model, this function makes a peer validate the writes of pages.
    const enforce =
      modelFile === undefined
        ? undefined
        : await (await import('../start/model.ts')).enforcing(terminal, modelFile)

    if (isJoining(invocation, terminal) && printsProgress(invocation)) terminal.note('joining…')
    // The data folder holds the peer's private key: nobody else may read what is made in it.
    if (process.platform !== 'win32') process.umask(0o077)
    // With --files, this module keeps a copy of all files of the group.
    const album = invocation.switch('files') ? await import('../start/album.ts') : undefined

    // In a group with people, the owner can replace the invite link, and announces the new one in
    // the roster. A peer belongs to the cluster of one link, and cannot change to another. So
    // `serveEachLink` stops the peer when the link is replaced, and calls back with a new peer for
    // the new link.
    if (options.roster !== undefined) {
      if (invocation.has('backup'))
        throw usageError(
          '--backup cannot follow a group with people to its next link. Use "dynamesh backup".'
        )
      const { serveEachLink } = await import('../start/following.ts')
      await serveEachLink(data, options, invocation.list('relay'), (peer, link, moved) => {
        enforce?.(peer)
        album?.keepFiles(peer, data, { ...options, ...link })
        return serve(
          Object.assign(peer, { backup: undefined }),
          { data, http, moved },
          invocation,
          terminal
        )
      })
      return exitCode.ok
    }

    // The import is late, so that reading the flags and printing help need not wait for libp2p.
    const { startBackedUpPeer } = await import('../start/backup.ts')
    const peer = await startBackedUpPeer(
      invocation,
      terminal,
      { ...options, storage: data },
      started => {
        enforce?.(started)
        album?.keepFiles(started, data, options)
        return inspectInDemo(started, terminal)
      }
    )
    await serve(peer, { data, http }, invocation, terminal)
    return exitCode.ok
  }
}

/**
 * Throws if a peer runs on this folder already. That peer also holds the ports, so this check comes
 * first. Otherwise the user would only be told that a port is taken.
 */
async function refuseIfRunning(data: string): Promise<void> {
  const isRunning = await controlClient(data, { silenceMs: 1000 })
    .then(running => running.status())
    .then(
      () => true,
      () => false
    )
  if (isRunning)
    throw new StoreError('ERR_STORE_LOCKED', `A peer runs on ${data} already.`, {
      details: { location: data }
    })
}

async function checkedHttpPort(
  invocation: Invocation,
  terminal: Terminal,
  options: PeerOptions
): Promise<HttpPort | undefined> {
  const port = invocation.number('http-port')
  if (port === undefined) {
    const stray = ['http-token-file', 'http-host', 'http-collections'].find(flag =>
      invocation.has(flag)
    )
    if (stray !== undefined) throw usageError(`--${stray} needs --http-port PORT.`)
    return undefined
  }
  if (!invocation.has('http-token-file'))
    throw usageError(
      '--http-port needs --http-token-file FILE. "dynamesh secret > http.token" makes such a file.'
    )
  // Port 0 means any free one, so it conflicts with none.
  const defaults = { port: defaultPorts.tcp, 'ws-port': defaultPorts.webSocket, 'metrics-port': 0 }
  for (const [flag, defaultPort] of Object.entries(defaults))
    if (port !== 0 && port === (invocation.number(flag) ?? defaultPort))
      throw usageError(`--${flag} and --http-port are both ${port}; each needs a port of its own.`)
  return (await import('../start/http-port.ts')).httpPort(invocation, terminal, options)
}

interface Serving {
  readonly data: string
  readonly http: HttpPort | undefined
  /** Resolves when the peer has stopped, because its group has a new link. */
  readonly moved?: Promise<void>
}

/**
 * Opens the control socket and the HTTP port of a peer, and waits until the process is interrupted,
 * the peer leaves the cluster, or its group moves to a new link. Then it stops the peer. Resolves
 * to true after a move, when the caller is to serve the peer of the new link.
 */
async function serve(
  peer: BackedUpPeer,
  { data, http, moved }: Serving,
  invocation: Invocation,
  terminal: Terminal
): Promise<boolean> {
  const isJson = invocation.switch('json')
  const servingEnded = new AbortController()
  let hasLeft = false
  const left = new Promise<void>(resolve => {
    peer.addEventListener('member:left', ({ detail }) => {
      if (!detail.self) return
      hasLeft = true
      resolve()
    })
  })
  if (isJson || printsProgress(invocation)) {
    reportMoves(peer, terminal, isJson, servingEnded.signal)
    reportEvents(peer, terminal, isJson, servingEnded.signal)
  }
  const stopPeer = (): Promise<void> => (peer.backup ?? peer).stop()

  // `operate` opens the metrics port, and gives the peer the calls that the control socket serves.
  const operated = operate(peer, data, invocation, terminal, servingEnded.signal)
  let control = operated.then(controlled => controlServer(controlled, data))
  await control.catch(async (error: unknown) => {
    servingEnded.abort()
    await stopPeer().catch(() => undefined)
    throw error
  })
  // The control socket lies in the data folder, and is lost with it if the folder is deleted while
  // the peer runs. So the socket is opened again whenever the peer reopens its storage.
  peer.addEventListener('storage:reopened', () => {
    control = control.then(async before => {
      await before.close(async () => {})
      return controlServer(await operated, data)
    })
  })

  let openHttp: OpenHttpPort | undefined
  const stop = (): Promise<void> => openHttp?.close(stopPeer) ?? stopPeer()
  try {
    openHttp = await http?.open(peer)
    await reportReady(peer, data, terminal, isJson, invocation.switch('lan'))
    if (isJoining(invocation, terminal) && printsProgress(invocation))
      reportJoined(peer, terminal, servingEnded.signal)
    const endings = [untilInterrupted(terminal), left, untilBroken(peer)]
    await Promise.race(moved === undefined ? endings : [...endings, moved])
  } finally {
    servingEnded.abort()
    await control.then(server => server.close(stop), stop)
  }

  const hasMoved = !hasLeft && !terminal.interrupted.aborted
  if (printsProgress(invocation)) terminal.note(endingText(hasMoved, hasLeft))
  return hasMoved
}

function endingText(hasMoved: boolean, hasLeft: boolean): string {
  if (hasMoved) return 'following the group to its new link'
  if (hasLeft) return 'left the cluster for good'
  return 'stopped; the data and the place in the ring are kept'
}

/**
 * Rejects when the peer has stopped itself, after an internal error, or because another server has
 * taken its continuous backup over. The process then ends with a failure, so that a service manager
 * starts it again.
 */
function untilBroken(peer: BackedUpPeer): Promise<never> {
  return new Promise((_resolve, reject) => {
    peer.stopped().subscribe(reason => {
      if (reason?.code === 'ERR_INTERNAL') reject(reason)
      const { problem } = peer.backup?.status() ?? {}
      const isStoppedByBackup = reason !== undefined && problem?.code === 'ERR_STORE_LOCKED'
      if (isStoppedByBackup) reject(new StoreError(problem.code, problem.message))
    })
  })
}

/** True unless --json or --quiet is given. */
function printsProgress(invocation: Invocation): boolean {
  return !invocation.switch('json') && !invocation.switch('quiet')
}

/** `undefined` leaves the choice to the peer, for which an invite implies a mailbox. */
function mailboxOption(invocation: Invocation): boolean | undefined {
  const isAsked = invocation.switch('mailbox') || invocation.switch('files')
  if (!invocation.switch('no-mailbox')) return isAsked || undefined
  if (isAsked) throw usageError('--no-mailbox contradicts --mailbox and --files. Take one away.')
  return false
}

async function peerOptions(
  invocation: Invocation,
  terminal: Terminal,
  data: string
): Promise<PeerOptions> {
  const cluster = await clusterOptions(invocation, terminal)
  const zone = invocation.text('zone')
  if (cluster === undefined)
    throw usageError(
      'start needs --cluster NAME: peers of the same name find each other. To join by a link, give --invite-file FILE.'
    )
  return {
    ...cluster,
    storage: data,
    listen: await checkedListenAddresses(invocation, terminal),
    join: invocation.list('join'),
    mailbox: mailboxOption(invocation),
    lan: invocation.switch('lan'),
    announce: invocation.list('announce'),
    proxies: invocation.list('proxy'),
    iceServers: await iceServersFrom(terminal, invocation.text('ice-servers-file')),
    logger: startLogger(terminal, invocation.switch('verbose'), invocation.switch('json')),
    ...numbers(invocation, ['r', 'w', 'weight']),
    keysMax: invocation.number('keys-max'),
    // The peer must get the zone exactly as it was parsed. But it strips one `exactMark` from the
    // start of a name, which is the prefix by which a user says "take this name literally". The
    // flag's parser has already removed the user's mark, so this adds one for the peer to strip.
    ...(zone === undefined ? {} : { zone: exactMark + zone })
  }
}

async function checkedListenAddresses(
  invocation: Invocation,
  terminal: Terminal
): Promise<readonly string[]> {
  const isOnLan = invocation.switch('lan')
  // With an invite, the group's browsers reach this peer through their relays, so it listens on no
  // port unless a flag asks for one. Peers for two groups can then run on one machine without a
  // conflict over the default ports.
  const wantsPort = ['host', 'port', 'ws-port', 'announce'].some(flag => invocation.has(flag))
  if (hasInvite(invocation, terminal) && !wantsPort && !isOnLan) return []
  const host = hostAddress(invocation.text('host') ?? (isOnLan ? '0.0.0.0' : '127.0.0.1'))
  const port = invocation.number('port') ?? defaultPorts.tcp
  const webSocketPort = invocation.number('ws-port') ?? defaultPorts.webSocket
  if (port !== 0 && port === webSocketPort)
    throw usageError(`--port and --ws-port are both ${port}; each needs a port of its own.`)
  await checkPort(host, port, '--port')
  await checkPort(host, webSocketPort, '--ws-port')
  const sockets = listenAddresses(host, port, webSocketPort)
  return isOnLan ? [...sockets, webRtcAddress(host, port)] : sockets
}

function numbers<Name extends 'r' | 'w' | 'weight'>(
  invocation: Invocation,
  names: readonly Name[]
): Partial<Record<Name, number>> {
  const values: Partial<Record<Name, number>> = {}
  for (const name of names) {
    const value = invocation.number(name)
    if (value !== undefined) values[name] = value
  }
  return values
}
