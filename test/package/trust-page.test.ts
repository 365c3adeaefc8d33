/** Each claim of the threat model is shown by a test. */
import { expect, test } from 'vitest'
import { readText } from '../setup/project.ts'

type Claim = readonly [claim: string, file: string, partOfTitle: string]

/** The claims about each attacker, as the page has them. The files are below `test/`. */
const claims: Readonly<Record<string, readonly Claim[]>> = {
  'A stranger': [
    [
      'cannot get in without the secret',
      'nodejs/cli/secret.test.ts',
      'admits only peers and clients that have it'
    ],
    [
      'cannot get in with a stolen, foreign or expired ticket, or a postdated one that has an end',
      'nodejs/store/tickets.test.ts',
      'a hello is refused with the reason'
    ],
    [
      'cannot lock newcomers out with idle sockets',
      'nodejs/adapters/network-strangers.test.ts',
      'that has begun its handshake outlasts any number of silent sockets'
    ],
    [
      'cannot claim another address on the port of an app',
      'nodejs/app/server/port.test.ts',
      'the limits for strangers count %s truly'
    ],
    [
      'cannot reach a cluster without a secret through a proxy that shows itself',
      'nodejs/adapters/network-without-secret.test.ts',
      'a peer that comes by a proxy reads a value only where the cluster has a secret'
    ]
  ],
  'A client with a ticket': [
    [
      'cannot use the messages of replicas, answer requests, or move the cluster time',
      'simulated/dynamo/hostile-client.test.ts',
      'no message of the table lets a client without grants read, store or change anything'
    ],
    [
      'cannot read or write beyond its grants',
      'simulated/dynamo/hostile-client.test.ts',
      'every peer refuses reads, ranges, watches and forwarded puts beyond the grants'
    ],
    [
      'cannot store data with a grant for a room, or go beyond an exact grant',
      'simulated/dynamo/hostile-client.test.ts',
      'no request reads or stores beyond'
    ],
    [
      'cannot enter another room with a grant for one',
      'simulated/dynamo/grant-scope.test.ts',
      'opens the rooms that it names, and no key or list'
    ],
    [
      'cannot get in by claiming to be of an old release',
      'unit/dynamo/protocol/hello.test.ts',
      'of wire version 1 is refused with the name of its release'
    ],
    [
      'cannot watch after its grant has ended',
      'simulated/dynamo/hostile-client.test.ts',
      'a watch ends with the grant that it was taken under'
    ],
    [
      'cannot read through a grant to write',
      'simulated/dynamo/hostile-client.test.ts',
      'a grant to write shows no value, and no version of another writer'
    ],
    [
      'cannot write under the dot of another peer',
      'simulated/dynamo/hostile-client.test.ts',
      'owners take from a client only its own dots, under its grants'
    ],
    [
      'can replace any value of a key that it may write, unread; cannot cover later ones by its context',
      'simulated/dynamo/hostile-client.test.ts',
      'a forged context of a client covers no later write'
    ],
    [
      'can fill such a key with siblings, up to the limit',
      'simulated/dynamo/hostile-client.test.ts',
      'a client cannot hand off more siblings than a put may leave'
    ],
    [
      'can add one sibling beyond that at each owner, by calling its put an offline write',
      'simulated/dynamo/hostile-client.test.ts',
      'a client that calls all its puts offline writes gets one sibling more than a put may leave'
    ],
    [
      'cannot become an owner or evict one',
      'simulated/dynamo/hostile-client.test.ts',
      'a client gains no weight and evicts nobody, by hello, by gossip or through a member'
    ],
    [
      'can list the members; cannot see other clients or their grants',
      'simulated/dynamo/clients.test.ts',
      'clients are in no view, learn nothing of each other, and leave nothing behind'
    ],
    [
      'cannot be reached through a relay',
      'nodejs/adapters/network-relay.test.ts',
      'a relay gives a client no reservation'
    ],
    [
      'cannot gossip',
      'nodejs/adapters/network-clients.test.ts',
      'a client that asks for gossip hears it'
    ],
    [
      'cannot use up the connections for members',
      'nodejs/adapters/network-clients.test.ts',
      'further connections of a client take no place of a member'
    ],
    [
      'cannot stay after its ticket expires',
      'simulated/dynamo/clients.test.ts',
      'an expired ticket ends connections and requests, not membership'
    ],
    [
      'cannot have a server revoked by naming its id',
      'simulated/dynamo/revocation.test.ts',
      'onlyClient revokes no member'
    ],
    [
      'cannot return once revoked',
      'simulated/dynamo/revocation.test.ts',
      'a revoked client stays out after restarts'
    ],
    [
      'cannot keep a grant for more than three seconds after `expireTickets`',
      'simulated/dynamo/cutoffs.test.ts',
      'a device that keeps its ticket is locked out at all members'
    ],
    [
      'cannot get that grant back with its earlier ticket',
      'simulated/dynamo/cutoffs.test.ts',
      'a device cannot go back to its earlier ticket'
    ],
    [
      'cannot slow others, or fill the links between servers, with requests past its quota',
      'simulated/dynamo/quotas.test.ts',
      'a client at ten times its quota is refused at its gateway'
    ],
    [
      'cannot write or watch more than its ticket allows, also by dialling again',
      'simulated/dynamo/quotas.test.ts',
      'a server holds a client to its bytes and watches whatever the client sends'
    ],
    [
      'cannot add to a list that its grant calls full',
      'simulated/dynamo/quotas.test.ts',
      'a full list refuses new items'
    ],
    [
      'cannot do more over HTTP than with a ticket of the same grants',
      'nodejs/app/http/access.test.ts',
      'allow over HTTP exactly what they allow the holder of a ticket'
    ],
    [
      'cannot store a page that the HTTP handler then serves as one',
      'nodejs/app/http/keys.test.ts',
      'a stored page is served as a download'
    ],
    [
      "cannot put style into another user's editor by the colour of its cursor",
      'simulated/integrations/yjs-visitors.test.ts',
      'a colour that is more than a colour is left out'
    ],
    [
      'cannot make that editor throw by its cursor',
      'simulated/integrations/yjs-visitors.test.ts',
      'a cursor or a selection that Yjs cannot resolve is null'
    ]
  ],
  'A user of an app with teams': [
    [
      "cannot read a collection that its role lacks, another team's lists, or another user's private ones",
      'nodejs/app/teams/roles.test.ts',
      'each role reads only the data'
    ],
    [
      "cannot add, change or delete another's entry or shared text with `'own'`, also offline, in a batch or over HTTP",
      'nodejs/app/teams/roles.test.ts',
      'each role writes only the data'
    ],
    [
      'cannot write the list of members, or into a team that another user may found',
      'nodejs/app/teams/roles.test.ts',
      'each role writes only the data'
    ],
    [
      "can write under another's name with `'write'`",
      'nodejs/app/teams/roles.test.ts',
      'each role writes only the data'
    ],
    [
      'cannot pass for another user by the characters of its name',
      'nodejs/app/teams/life.test.ts',
      'names of users and teams are text'
    ],
    [
      "cannot open or add files beyond its role, or delete another's file with `'own'`",
      'nodejs/app/teams/roles.test.ts',
      'each role opens, adds and deletes only'
    ],
    [
      "cannot be seen in a room with `'read'`",
      'nodejs/app/teams/roles.test.ts',
      'an author is seen in the room'
    ],
    [
      'cannot invite, change a role, remove, rename or delete, unless it is an admin',
      'nodejs/app/teams/roles.test.ts',
      'only an admin changes members'
    ],
    [
      "cannot put another user into a team, or found one in another's name",
      'nodejs/app/teams/roles.test.ts',
      'only an admin changes members'
    ],
    [
      'cannot join by an invitation that has ended',
      'nodejs/app/teams/life.test.ts',
      'a link ends when it expires'
    ],
    [
      'cannot join by what servers store of an invitation',
      'nodejs/app/teams/life.test.ts',
      'and no server has the code'
    ],
    [
      'cannot come back by an earlier invitation once removed',
      'nodejs/app/teams/life.test.ts',
      'a removed member needs a new link'
    ],
    [
      'cannot keep a team as its removed founder',
      'nodejs/app/teams/life.test.ts',
      'a removed founder is out'
    ],
    [
      'cannot keep a team by its old ticket',
      'nodejs/app/teams/crashes.test.ts',
      'a removed member who keeps his ticket'
    ],
    [
      'cannot gain a right by a crash in the middle of a change',
      'nodejs/app/teams/crashes.test.ts',
      'leaves no right unshown'
    ],
    [
      'cannot gain a right by a backup from the middle of a change',
      'nodejs/app/teams/crashes.test.ts',
      'gives no right unshown'
    ],
    [
      'cannot use a ticket from after the backup of a restored app',
      'nodejs/app/teams/crashes.test.ts',
      'a restored app ends the tickets'
    ],
    [
      'cannot leave a team without an admin',
      'nodejs/app/teams/life.test.ts',
      'of two admins who remove each other'
    ],
    [
      'cannot bring a deleted team back',
      'nodejs/app/teams/life.test.ts',
      'a deleted team is erased whole'
    ],
    [
      'cannot bring anything back from an offline device once erased',
      'nodejs/cli/operator/erase.test.ts',
      'erases a user down to the bytes'
    ],
    [
      'cannot get into a team once erased, or leave data in a team that was never founded',
      'nodejs/app/teams/ended-rights.test.ts',
      'an erased user leaves nothing under his hash'
    ],
    [
      'cannot join by an invitation from the backup file of a restored app',
      'nodejs/app/teams/ended-rights.test.ts',
      'a restore ends the invitations of its backup'
    ],
    [
      "cannot get a place back by an operator's undo of the list of members",
      'nodejs/app/teams/ended-rights.test.ts',
      'an undo refuses the lists'
    ],
    [
      "cannot pass a list off as the log of its shared text, to write under another's name",
      'nodejs/app/teams/rules.test.ts',
      'no list that looks like the log'
    ],
    [
      'cannot prevent its removal or its erasure by filling the server',
      'nodejs/app/teams/full-server.test.ts',
      'the command erases a user whose deletes'
    ],
    [
      "cannot take anything from another user's device by a ticket for its id",
      'nodejs/app/session/handler.test.ts',
      'a ticket for its id takes nothing from it'
    ],
    [
      'cannot get tickets for more than a bounded number of devices',
      'nodejs/app/session/handler.test.ts',
      'one account gets tickets for a bounded number'
    ],
    [
      'cannot go on in an open page of the starter once its login has ended',
      'e2e/built-starter.test.ts',
      'a login that is ended on another device'
    ]
  ],
  'A user of an app with a model': [
    [
      "cannot store a value beyond its collection's type, schema or bytes, also offline or in a batch",
      'nodejs/app/model/server.test.ts',
      'each limit holds for %s'
    ],
    [
      "cannot add, edit or delete beyond a limited role's fields and function, on any of several servers",
      'nodejs/app/model/servers.test.ts',
      'with four servers, each limit holds'
    ],
    [
      'cannot delete by `clear` what it may not delete',
      'nodejs/app/model/server.test.ts',
      'clear deletes only what the role may delete'
    ],
    [
      'cannot pass the check by handing a copy off, as a replica does',
      'simulated/dynamo/hostile-client.test.ts',
      'a handoff stores nothing at a server with a check'
    ],
    [
      'cannot hide a value in a sibling, and show it by a delete of the others',
      'nodejs/app/model/server.test.ts',
      'a delete of some siblings shows nothing'
    ],
    [
      'cannot hide a change in an expiry, a field, a version, a time or what it claims to have seen',
      'nodejs/app/model/server.test.ts',
      'what the typed value hides is judged too'
    ],
    [
      'can make in one write a change that its offline edits have made in several steps',
      'nodejs/app/model/page.test.ts',
      'an add and an edit that are made offline arrive as one'
    ],
    [
      'cannot bring a deleted entry back, unless it may add',
      'nodejs/app/model/page.test.ts',
      'an offline edit of a job that was %s is listed'
    ],
    [
      'can write any bytes into an encrypted entry or shared text, up to their bound',
      'nodejs/app/model/server.test.ts',
      'what the server cannot read has its bound on bytes'
    ],
    [
      'can leave a field malformed that was so before',
      'nodejs/app/model/page.test.ts',
      'an entry that broke the schema before is shown'
    ],
    [
      'cannot write, skip or rename a line of a history, or read one without its role',
      'nodejs/app/jobs/changes.test.ts',
      'cannot write, skip or rename a line'
    ],
    [
      'cannot stop a server by making a rule throw',
      'nodejs/app/model/server.test.ts',
      'a rule that throws refuses the write'
    ],
    [
      'cannot lose its limits by a ticket of an earlier deploy',
      'nodejs/app/model/server.test.ts',
      'a ticket of an earlier deploy gains nothing'
    ],
    [
      'cannot write at a server without the model',
      'nodejs/app/model/servers.test.ts',
      'a server without the model, or with an earlier revision'
    ],
    [
      'cannot write at a server of 0.5.0',
      'nodejs/app/model/servers.test.ts',
      'a server of 0.5.0 takes no page'
    ],
    [
      'cannot pass the check as a page of 0.5.0',
      'nodejs/app/model/servers.test.ts',
      'a page of 0.5.0 edits within its role'
    ],
    [
      "cannot delete another's file with a limited role",
      'nodejs/app/model/server.test.ts',
      'a technician attaches a photo'
    ],
    [
      'cannot fill a team past its bound, by groups or by empty entries',
      'nodejs/app/model/space.test.ts',
      'a full team takes no more'
    ],
    [
      'cannot pass a bound by shared text, private or public data, or HTTP',
      'nodejs/app/model/space.test.ts',
      'shared text, private data, public data and HTTP'
    ],
    [
      "cannot pass a team's bound by files",
      'nodejs/app/model/space.test.ts',
      'files count for their team'
    ],
    [
      'cannot pass a bound by going from server to server',
      'nodejs/app/model/space.test.ts',
      'four servers share one count'
    ],
    [
      'cannot fill a disk by adding and deleting entries in a bounded team',
      'nodejs/app/model/space.test.ts',
      'deleted keys are bounded too'
    ],
    [
      'cannot get more space by leaving its teams, or under ids that are no team',
      'nodejs/app/model/space.test.ts',
      'a user founds only so many teams'
    ]
  ],
  'A user who is removed while a box is cut off': [
    [
      'can keep its access at that box until the link is back; cannot exceed its old role there',
      'nodejs/app/server/island.test.ts',
      'works through an outage and a restart'
    ],
    [
      'cannot use a ticket of that box at another machine, or after that outage',
      'simulated/store/island.test.ts',
      'counts at no other server'
    ],
    [
      'cannot stay beyond `islandMs` by a restart of the box, or by a clock that is set back',
      'simulated/store/island.test.ts',
      'the lease ends for all clients'
    ],
    [
      'cannot gain time by a link that is up only for a moment',
      'simulated/store/island.test.ts',
      'too briefly'
    ]
  ],
  'A server, or another replica': [
    [
      "cannot end a client's tickets",
      'simulated/dynamo/cutoffs.test.ts',
      'only an operator ends tickets, and only those of clients'
    ],
    [
      'can read key names and plain values; cannot read encrypted ones',
      'nodejs/store/express-app.test.ts',
      'two users and a public page'
    ],
    [
      'cannot alter or move an encrypted value unnoticed',
      'simulated/store/encrypted.test.ts',
      'do not open when a byte is changed'
    ],
    [
      'can supersede or invent any value, and [more](#members-that-lie)',
      'simulated/simulation/lies.test.ts',
      'a lying replica can supersede data'
    ],
    [
      'cannot block later writes, exceed a limit, or crash a peer',
      'simulated/simulation/lies.test.ts',
      'blocks no write, exceeds no bound, breaks no peer'
    ],
    [
      'cannot revoke, or evict a server',
      'simulated/dynamo/revocation.test.ts',
      'a replica can neither revoke nor evict a durable member'
    ],
    [
      'cannot keep its partitions once revoked',
      'simulated/dynamo/revocation.test.ts',
      'a revoked replica is cut off within 10 s'
    ]
  ],
  'A relay': [
    [
      'can cut the connections that it carries',
      'nodejs/adapters/network-relay.test.ts',
      'loses its address with the relay'
    ],
    [
      'cannot use a hello as its own',
      'nodejs/store/hello-seal.test.ts',
      'is invalid when another peer replays it, or when it was altered'
    ],
    [
      'cannot introduce a stranger, [if it is no member](#a-relay-that-is-no-member)',
      'nodejs/platforms/relay/network.test.ts',
      'cannot make a peer dial somebody who lacks a voucher'
    ],
    [
      'cannot displace a peer at another relay',
      'nodejs/platforms/relay/server.test.ts',
      'but not by what it signed for another relay'
    ]
  ],
  'A page of another site': [
    ["cannot read from the demo's server", 'nodejs/cli/page-server.test.ts', 'reveals nothing to'],
    [
      "cannot connect to a cluster without a secret on the visitor's machine",
      'nodejs/store/tickets.test.ts',
      'a page of another site cannot open a WebSocket to a local cluster'
    ],
    [
      "cannot use a visitor's cookie at the HTTP handler",
      'nodejs/app/http/access.test.ts',
      'of another site gets nothing'
    ]
  ],
  'Another user of the machine': [
    [
      'cannot use the HTTP port without its token',
      'nodejs/cli/http-port.test.ts',
      'takes each token of the file and no other'
    ],
    [
      'cannot read the key or the data folder, or find a key in the list of processes',
      'nodejs/cli/authority.test.ts',
      'an operator makes a key, admits an edge peer and revokes a client'
    ],
    [
      "cannot list the names of an app's users in its folder",
      'nodejs/app/teams/ended-rights.test.ts',
      'no other user of the machine can list'
    ],
    [
      'can use a cluster that has neither secret nor authority',
      'nodejs/store/secret.test.ts',
      'listens on this machine only'
    ]
  ]
}

test('the page has these claims, and no others', () => {
  const section =
    readText('docs/design/threat-model.md')
      .split('\n## ')
      .find(text => text.startsWith('Who is trusted with what')) ?? ''
  const written = section
    .split('\n### ')
    .slice(1)
    .map(text => text.split('\n- ').map(line => line.replace(/\s+/g, ' ').trim()))
  expect(written).toEqual(
    Object.entries(claims).map(([attacker, rows]) => [attacker, ...rows.map(([claim]) => claim)])
  )
})

test('each claim names one test that exists', () => {
  for (const [, file, name] of Object.values(claims).flat()) {
    const names = [...readText(`test/${file}`).matchAll(/(?:\btest|\))\(\s*(['"])(.*?)\1,/g)].map(
      match => match[2] ?? ''
    )
    expect(
      names.filter(each => each.includes(name)),
      `${file}: ${name}`
    ).toHaveLength(1)
  }
})
