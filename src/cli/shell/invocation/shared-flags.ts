/** Flags that several commands share, so that they mean the same everywhere. */
import { replicasMax, timeoutMsMax } from '../../../dynamo/core/limits.ts'
import type { Flags } from './command.ts'

/** Folder of a peer's data when none is named. */
export const dataFolderDefault = './dynamesh-data'

/** Flags of every command. */
export const commonFlags: Flags = {
  json: { kind: 'switch', help: 'Print JSON, for programs; errors too.' },
  verbose: { kind: 'switch', help: 'Also print diagnostics, and stack traces of errors.' },
  help: { kind: 'switch', short: 'h', help: 'Print this help.' }
}

/** Flags that say which cluster a peer belongs to. */
export const clusterFlags: Flags = {
  cluster: {
    kind: 'text',
    isName: true,
    value: 'NAME',
    help: 'Name of the cluster. Peers of another name refuse each other.'
  },
  join: {
    kind: 'list',
    value: 'ADDR',
    help: 'Address or URL of a peer to join by; may be repeated.'
  },
  relay: {
    kind: 'list',
    value: 'URL',
    help: 'URL of a `dynamesh relay` at which the peers meet; may be repeated. It replaces the relays of an invite.'
  },
  'invite-file': {
    kind: 'text',
    value: 'FILE',
    help: 'File with an invite link, which gives the cluster, its secret, relays and replicas. Default: the variable DYNAMESH_INVITE.'
  },
  'secret-file': {
    kind: 'text',
    value: 'FILE',
    help: 'File with the secret of the cluster, which `dynamesh secret` makes. Default: the variable DYNAMESH_SECRET.'
  },
  'key-file': {
    kind: 'text',
    value: 'FILE',
    help: 'In place of a secret: the file that `dynamesh key` made. This peer is then an operator. Default: the variable DYNAMESH_KEY.'
  },
  open: {
    kind: 'switch',
    help: 'The cluster has no secret, and whoever reaches a peer may read and write everything.'
  },
  partitions: {
    kind: 'integer',
    value: 'Q',
    help: 'Partitions of the ring, a power of two; the same on all peers, for ever. Default: 1024.'
  },
  replicas: {
    kind: 'integer',
    value: 'N',
    min: 1,
    max: replicasMax,
    takesAll: true,
    help: 'Owners of each partition, or `all` for full replication; the same on all peers. Default: 3.'
  }
}

/** Flags of a command that asks a peer of this machine. */
export const localFlags: Flags = {
  data: {
    kind: 'text',
    value: 'FOLDER',
    help: `Data folder of the running peer to ask. Default: ${dataFolderDefault}.`
  }
}

/** Flags of a command that asks a peer of this machine or of the network. */
export const accessFlags: Flags = {
  ...localFlags,
  ...clusterFlags,
  join: {
    kind: 'list',
    value: 'ADDR',
    help: 'Ask this peer over the network instead, as a client that stores nothing; may be repeated. Needs --cluster.'
  },
  'invite-file': {
    kind: 'text',
    value: 'FILE',
    help: 'Ask the group of the invite link in this file, as a client that stores nothing. Default without --data: the variable DYNAMESH_INVITE.'
  }
}

const timeoutFlag: Flags = {
  timeout: {
    kind: 'duration',
    value: 'TIME',
    max: timeoutMsMax,
    help: `Longest wait, like 500ms, 5s or 1m. Default: 5s; at most ${timeoutMsMax / 60_000}m.`
  },
  strict: {
    kind: 'switch',
    help: 'Count only owners of the key, no fallbacks: a strict quorum, and not a sloppy one.'
  }
}

/** Flags of a read. */
export const readFlags: Flags = {
  r: {
    kind: 'integer',
    value: 'R',
    min: 1,
    max: replicasMax,
    help: 'Replies to wait for. Default: what the peer was started with, or 2.'
  },
  ...timeoutFlag
}

/** Flags of a write. They include `readFlags`, because a write may read the key first. */
export const writeFlags: Flags = {
  w: {
    kind: 'integer',
    value: 'W',
    min: 1,
    max: replicasMax,
    help: 'Durable acknowledgements to wait for. Default: what the peer was started with, or 2.'
  },
  ...readFlags,
  context: {
    kind: 'text',
    value: 'TOKEN',
    help: 'Supersede exactly what the get that printed this context had read.'
  },
  'context-file': {
    kind: 'text',
    value: 'FILE',
    help: 'The same, with the context from a file that get --context-file wrote.'
  },
  'request-id': {
    kind: 'text',
    value: 'ID',
    help: 'Retry a write whose outcome is unknown; it cannot count twice.'
  }
}

/** How keys are typed, for `--help`. */
export const keyHelp = `KEY is typed as "dynamesh keys" prints it: text as it is, an item of a list as '["list","item"]', binary keys as hex:00ff.`

/** How lists are typed, for `--help`. */
export const listHelp = `LIST is the first part of the keys ["list","item"]. The collection todos is the list todos, and its group home is todos:home.`
