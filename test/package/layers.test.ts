/** The source keeps to the layers that `arrows.ts` declares. */
import { reservedKeys } from '../../src/app/keys/reserved-keys.ts'
import { describe, expect, test } from 'vitest'
import {
  againstArrows,
  cycles,
  folderGraphOf,
  graphOf,
  reachableFrom,
  reachesIntoProtocol,
  unexportedNames,
  unusedExceptions
} from './arrows.ts'
import { readText, sourceFiles } from '../setup/project.ts'

const graph = graphOf(
  new Map([...sourceFiles('src'), ...sourceFiles('web')].map(file => [file, readText(file)]))
)

describe('the source as it is', () => {
  test('each exception to the layering is needed', () => {
    expect(unusedExceptions(graph)).toEqual([])
  })

  test('the store and Dynamo name no reserved key of the app, and the app has one table of them', () => {
    const names = Object.values(reservedKeys).map(name => name.replaceAll('.', '\\.'))
    const literal = new RegExp(`['"\`](${names.join('|')}).*`, 'g')
    const found = sourceFiles('src')
      .filter(file => file !== 'src/app/keys/reserved-keys.ts')
      .flatMap(
        file =>
          readText(file)
            .replace(/^\s*(\/?\*|\/\/).*/gm, '')
            .match(literal)
            ?.map(text => `${file}: ${text}`) ?? []
      )
    expect(found.toSorted()).toEqual([
      // The name of an action, and of no key.
      "src/app/keys/action-keys.ts: '@teams'",
      // Part of what a signed grant means.
      "src/dynamo/core/members/grant-lookup.ts: '@accounts:'"
    ])
  })

  test('no import violates the layering', () => {
    expect(sourceFiles('src').flatMap(file => againstArrows(file, readText(file)))).toEqual([])
  })

  test.each(['src/entry/relay.ts', 'src/cli/commands/relay.ts'])(
    'the relay imports nothing from the app, not even by way of other files: %s',
    start => {
      const files = reachableFrom(graph, start)
      expect(files).toContain('src/adapters/buckets/s3-transport.ts')
      expect(files.filter(file => file.startsWith('src/app/'))).toEqual([])
    }
  )

  test.each(['src/entry/relay.ts', 'src/entry/relay-cloudflare.ts'])(
    'the relay reaches no code of a member and no libp2p, not even by way of other files: %s',
    start => {
      const files = reachableFrom(graph, start)
      const ofMember =
        /^src\/(store\/(?!support\/)|dynamo\/protocol\/|adapters\/(libp2p|mailbox)\/|platforms\/|files\/)/
      expect(files).toContain('src/relay-formats/envelope.ts')
      expect(files.filter(file => ofMember.test(file))).toEqual([])
    }
  )

  test('the hosts of the relay do not import each other', () => {
    const ofNodejs = reachableFrom(graph, 'src/entry/relay.ts')
    const ofWorker = reachableFrom(graph, 'src/entry/relay-cloudflare.ts')
    expect(ofNodejs.filter(file => file.startsWith('src/relay/cloudflare/'))).toEqual([])
    expect(ofWorker.filter(file => file.startsWith('src/relay/nodejs/'))).toEqual([])
  })

  test('the Worker has the rules of the Node.js relay, and imports nothing of Node.js', () => {
    const files = reachableFrom(graph, 'src/entry/relay-cloudflare.ts')
    expect(files).toEqual(
      expect.arrayContaining(
        ['transport', 'admission', 'peers', 'routes', 'push'].flatMap(folder =>
          sourceFiles(`src/relay/${folder}`)
        )
      )
    )
    expect(files.filter(file => /from '(node:|ws')/.test(readText(file)))).toEqual([])
  })

  test('the page uses the library as any user would', () => {
    expect(sourceFiles('web').flatMap(file => againstArrows(file, readText(file)))).toEqual([])
  })
})

describe('the app and the integrations', () => {
  const exported = readText('src/entry/public.ts')

  test('import from the store only what users can, and some pure functions', () => {
    const names = ['src/app', 'src/integrations']
      .flatMap(folder => sourceFiles(folder))
      .flatMap(file => unexportedNames(readText(file), exported))
    const ofCheck = ['changeOf', 'differsIn', 'effectOf', 'mergedEntry']
    const ofSchema = ['issuesOf', 'newIssueOf', 'Issue', 'Schema', 'blankLeavesOf']
    const ofLocks = ['ancestorsAt', 'ancestorsIfMoved']
    const others = ['rebased', 'jsonCopy', 'isInvitationLink', 'OutlinedEntry']
    expect(new Set(names)).toEqual(new Set([...ofCheck, ...ofSchema, ...ofLocks, ...others]))
  })

  test('a planted import of an inner name is found', () => {
    const line =
      "import { register, inner } from '../../store/collections/data-types/data-types.ts'"
    expect(unexportedNames(line, exported)).toEqual(['inner'])
  })
})

describe('the fields of the protocol', () => {
  test('only the named parts of the store read the fields of a RingPeer', () => {
    expect(sourceFiles('src').flatMap(file => reachesIntoProtocol(file, readText(file)))).toEqual(
      []
    )
  })

  test.each([
    'ringPeer.hints.holds(key)',
    'const { hints } = ringPeer',
    'ownersOf(this.#run.ringPeer, key)'
  ])('a planted read of a field is found: %s', line => {
    expect(reachesIntoProtocol('src/store/sync/requests/planted.ts', line)).toHaveLength(1)
    expect(reachesIntoProtocol('src/store/engine/driver/planted.ts', line)).toEqual([])
  })
})

describe('import cycles', () => {
  test('no folders of the source import each other, at any depth', () => {
    expect(cycles(folderGraphOf(graph)).filter(cycle => cycle.startsWith('src/'))).toEqual([])
  })

  test('a planted cycle of folders is found, although no files form one', () => {
    const planted = new Map([
      ['src/app/a/one.ts', ['src/app/b/deep/two.ts']],
      ['src/app/b/three.ts', ['src/app/a/four.ts']]
    ])
    expect(cycles(planted)).toEqual([])
    expect(cycles(folderGraphOf(planted))).toEqual(['src/app/a -> src/app/b -> src/app/a'])
  })

  test('no file imports itself by way of others, not even for a type', () => {
    expect(cycles(graph)).toEqual([])
  })

  test('a planted cycle is found', () => {
    const planted = new Map([
      ['src/dynamo/core/a.ts', "import type { B } from './deep/b.ts'"],
      ['src/dynamo/core/deep/b.ts', "import { c } from '../c.ts'"],
      ['src/dynamo/core/c.ts', "const later = import('./a.ts')"],
      ['src/dynamo/core/d.ts', "import { a } from './a.ts'"]
    ])
    expect(cycles(graphOf(planted))).toEqual([
      'src/dynamo/core/a.ts -> src/dynamo/core/deep/b.ts -> src/dynamo/core/c.ts -> src/dynamo/core/a.ts'
    ])
  })
})

describe('a planted violation is caught by the arrow test', () => {
  test.each([
    ['src/store/sync/outbox/planted.ts', "import { x } from '../../../app/keys/action-keys.ts'"],
    ['src/app/model/planted.ts', "import { x } from '../teams/team.ts'"],
    ['src/app/teams/planted.ts', "import { x } from '../../integrations/react/use-teams.ts'"],
    ['src/app/teams/planted.ts', "import { x } from '../../adapters/indexeddb/requests.ts'"],
    ['src/dynamo/core/planted.ts', "import { x } from '../ports/clock.ts'"],
    ['src/dynamo/core/planted.ts', "import type { Peer } from '../../store/api.ts'"],
    ['src/dynamo/core/planted.ts', "export * from '../protocol/message.ts'"],
    ['src/dynamo/core/planted.ts', "const later = import('../../adapters/memory-storage.ts')"],
    ['src/dynamo/core/planted.ts', "import { openDB } from 'idb'"],
    ['src/dynamo/core/planted.ts', "import fs from 'node:fs'"],
    ['src/dynamo/protocol/planted.ts', "import type { Network } from '../ports/network.ts'"],
    ['src/dynamo/protocol/planted.ts', "import { md5 } from '@noble/hashes/legacy.js'"],
    ['src/dynamo/protocol/wire/planted.ts', "import type { Effect } from '../machine/effect.ts'"],
    ['src/dynamo/protocol/handoff/planted.ts', "import { RingPeer } from '../ring-peer.ts'"],
    ['src/store/engine/driver/planted.ts', "import { get } from '../../sync/requests/reads.ts'"],
    ['src/store/api/planted.ts', "import type { Link } from '../engine/cluster/links.ts'"],
    ['src/store/peer/tabs/planted.ts', "import { PublicPeer } from '../peer.ts'"],
    ['src/store/unheard-of/planted.ts', "import { utf8 } from '../engine/runtime/text.ts'"],
    ['src/app/planted.ts', "import { get } from '../store/sync/requests/reads.ts'"],
    ['src/app/planted.ts', "import { within } from '../store/engine/runtime/wait.ts'"],
    ['src/app/planted.ts', "const later = import('../entry/browser-split.ts')"],
    ['src/store/support/planted.ts', "import type { Peer } from '../api/peer.ts'"],
    ['src/dynamo/core/planted.ts', "import { utf8 } from '../../store/support/text.ts'"],
    ['src/platforms/browser/planted.ts', "import { createPeer } from '../../entry/browser.ts'"],
    ['src/dynamo/ports/planted.ts', "import { message } from '../protocol/message.ts'"],
    [
      'src/adapters/libp2p/planted.ts',
      "import { message } from '../../dynamo/protocol/message.ts'"
    ],
    ['src/adapters/planted.ts', "import { PublicPeer } from '../store/peer/peer.ts'"],
    ['src/store/planted.ts', "import { MemoryStorage } from '../adapters/memory-storage.ts'"],
    [
      'src/simulation/planted.ts',
      "import { systemClock } from '../adapters/platform/system-clock.ts'"
    ],
    ['src/simulation/planted.ts', "import { x } from '../groups/people/roster.ts'"],
    ['src/simulation/planted.ts', "import { x } from '../relay/mailboxes/objects.ts'"],
    ['src/conformance/planted.ts', "import { MemoryStorage } from '../adapters/memory-storage.ts'"],
    [
      'src/cli/data/entries/planted.ts',
      "import { planText } from '../../recovery/undo/plan-text.ts'"
    ],
    ['src/cli/planted.ts', "import { PublicPeer } from '../store/peer/peer.ts'"],
    ['src/entry/planted.ts', "import { exitCode } from '../cli/shell/outcome/exit-code.ts'"],
    ['src/relay/push/planted.ts', "import { x } from '../../groups/notices/keys.ts'"],
    ['src/relay/push/planted.ts', "import { x } from '../../store/engine/runtime/text.ts'"],
    ['src/relay/mailboxes/planted.ts', "import { x } from '../../store/mailbox/format/keys.ts'"],
    ['src/relay/nodejs/planted.ts', "import { x } from '../../adapters/libp2p/addresses.ts'"],
    ['src/relay/nodejs/planted.ts', "import { x } from '@multiformats/multiaddr'"],
    ['src/relay/mailboxes/planted.ts', "import { x } from '../routes/mailboxes/routes.ts'"],
    ['src/relay/routes/albums/planted.ts', "import { x } from '../../nodejs/options.ts'"],
    ['src/relay-formats/planted.ts', "import { x } from '../relay/limits/policy.ts'"],
    ['src/relay-formats/planted.ts', "import { x } from '../groups/notices/keys.ts'"],
    ['src/adapters/net/planted.ts', "import { x } from '../libp2p/addresses.ts'"],
    [
      'src/store/mailbox/member/planted.ts',
      "import { x } from '../../../relay/mailboxes/quotas.ts'"
    ],
    ['src/adapters/mailbox/planted.ts', "import { x } from '../../relay/transport/answers.ts'"],
    ['src/platforms/nodejs/planted.ts', "import { x } from '../../relay/nodejs/options.ts'"],
    ['src/store/peer/planted.ts', "import type { Group } from '../../groups/api/groups.ts'"],
    ['src/app/teams/planted.ts', "import { x } from '../../groups/people/roster.ts'"],
    ['src/groups/browser/planted.ts', "import { x } from '../../app/members/stored.ts'"],
    ['src/groups/people/planted.ts', "import { x } from '../browser/device/group-list.ts'"],
    ['src/groups/people/planted.ts', "import { x } from '../../adapters/system/web-origin.ts'"],
    ['src/platforms/browser/planted.ts', "import { x } from '../../groups/people/roster.ts'"],
    ['src/integrations/react/planted.ts', "import { x } from '../../groups/people/roster.ts'"],
    ['web/planted.ts', "import { createPeer } from '../src/entry/browser.ts'"],
    ['src/dynamo/core/planted.ts', "import { test } from '../../../test/setup/tally.ts'"]
  ])('%s: %s', (file, line) => {
    expect(againstArrows(file, line)).toHaveLength(1)
  })

  test('and allowed imports pass', () => {
    expect(
      againstArrows(
        'src/dynamo/core/ok.ts',
        "import { md5 } from '@noble/hashes/legacy.js'\nimport { x } from './bytes.ts'"
      )
    ).toEqual([])
    expect(
      againstArrows(
        'src/store/ok.ts',
        "import { x } from '../dynamo/protocol/message.ts'\nimport type { y } from '../dynamo/ports/clock.ts'"
      )
    ).toEqual([])
    expect(
      againstArrows(
        'web/view/ok.tsx',
        "import { createPeer } from 'dynamesh'\nimport { x } from '../model/y.ts'"
      )
    ).toEqual([])
  })
})
