import type { CertificateProblem } from '../../../src/text/certificate-problem.ts';
import {
  CA_KEY_USAGES,
  CertificateAuthority,
  createSelfSigned,
  type Certificate,
  type CertificateRequest,
} from './certificates.ts';

/** What a server presents, and what its clients trust. */
export interface ServedChain extends Certificate {
  readonly bundle: string;
}

/** One way in which a server's certificate and its clients' CA bundle can be related. */
export interface CertificateLayout {
  readonly title: string;
  /** What kubectl and etcdctl do. */
  readonly go: 'accepts' | 'rejects';
  /** Why etcd-guard rejects the certificate, or null if it accepts it. */
  readonly problem: CertificateProblem['kind'] | null;
  /** Clients connect to `name`. */
  build(name: string): Promise<ServedChain>;
}

const PAST = { notBefore: new Date('2020-01-01'), notAfter: new Date('2021-01-01') };
const FUTURE = { notBefore: new Date('2120-01-01'), notAfter: new Date('2121-01-01') };

const root = await CertificateAuthority.create('root');
const issuing = await root.createIntermediate('issuing');
const below = await issuing.createIntermediate('below');
const sibling = await root.createIntermediate('sibling');
const expired = await root.createIntermediate('expired', PAST);
const unconstrained = await root.createIntermediate('unconstrained', {}, [CA_KEY_USAGES]);
const namesake = await CertificateAuthority.create('root');

interface Chain {
  readonly signer: CertificateAuthority;
  /** The CAs that the server sends after its certificate. */
  readonly sends?: readonly CertificateAuthority[];
  readonly bundle: readonly (CertificateAuthority | 'own certificate')[];
  readonly request?: (name: string) => Partial<CertificateRequest>;
}

function chain({ signer, sends = [], bundle, request }: Chain): CertificateLayout['build'] {
  return async (name) => {
    const { cert, key } = await signer.issue({ commonName: 'server', names: [name], ...request?.(name) });
    return {
      cert: [cert, ...sends.map((authority) => authority.cert)].join('\n'),
      key,
      bundle: bundle.map((entry) => (entry === 'own certificate' ? cert : entry.cert)).join('\n'),
    };
  };
}

/** A certificate of the intermediate CA, which is all that the bundle has. */
function fromIntermediate(request: NonNullable<Chain['request']>): CertificateLayout['build'] {
  return chain({ signer: issuing, bundle: [issuing], request });
}

const ACCEPTED_BY_ALL: Readonly<Record<string, CertificateLayout['build']>> = {
  'the root, with the chain sent': chain({ signer: issuing, sends: [issuing], bundle: [root] }),
  'only the intermediate': chain({ signer: issuing, bundle: [issuing] }),
  'only the intermediate, with the chain sent': chain({ signer: issuing, sends: [issuing, root], bundle: [issuing] }),
  'only the upper of two intermediates': chain({ signer: below, sends: [below], bundle: [issuing] }),
  'the intermediate after unrelated CAs': chain({ signer: issuing, bundle: [expired, sibling, issuing] }),
  "only the server's certificate": chain({ signer: issuing, bundle: ['own certificate'] }),
  "only the server's certificate, with the chain sent": chain({
    signer: issuing,
    sends: [issuing, root],
    bundle: ['own certificate'],
  }),
  "the server's certificate, which has the subject of its CA": chain({
    signer: root,
    bundle: [root, 'own certificate'],
    request: () => ({ commonName: 'root' }),
  }),
  'a self-signed certificate': async (name) => {
    const own = await createSelfSigned([name]);
    return { ...own, bundle: own.cert };
  },
};

type Rejections = Readonly<Record<string, readonly [CertificateProblem['kind'], CertificateLayout['build']]>>;

const REJECTED_BY_ALL: Rejections = {
  'a sibling of the intermediate': ['UnknownCa', chain({ signer: issuing, bundle: [sibling] })],
  'a sibling of the intermediate, with the chain sent': [
    'UnknownCa',
    chain({ signer: issuing, sends: [issuing, root], bundle: [sibling] }),
  ],
  'the root, without the chain': ['UnknownCa', chain({ signer: issuing, bundle: [root] })],
  'another certificate of the same CA': [
    'UnknownCa',
    async (name) => {
      const build = fromIntermediate(() => ({}));
      return { ...(await build(name)), bundle: (await build(name)).cert };
    },
  ],
  'a self-signed certificate that is not in the bundle': [
    'SelfSigned',
    async (name) => ({ ...(await createSelfSigned([name])), bundle: issuing.cert }),
  ],
  'another CA with the same subject': ['WrongSignature', chain({ signer: root, bundle: [namesake] })],
  'an expired certificate': ['Expired', fromIntermediate(() => PAST)],
  'an expired certificate that is in the bundle': [
    'Expired',
    chain({ signer: issuing, bundle: ['own certificate'], request: () => PAST }),
  ],
  'an expired intermediate': ['Expired', chain({ signer: expired, bundle: [expired] })],
  'a certificate that is not valid yet': ['NotYetValid', fromIntermediate(() => FUTURE)],
  'another name': ['WrongName', fromIntermediate(() => ({ names: ['other.test'] }))],
  'another name in a certificate that is in the bundle': [
    'WrongName',
    chain({ signer: issuing, bundle: ['own certificate'], request: () => ({ names: ['other.test'] }) }),
  ],
  'a certificate for clients only': ['WrongPurpose', fromIntermediate(() => ({ clientOnly: true }))],
  'a signature with SHA-1': ['WeakHash', fromIntermediate(() => ({ hash: 'SHA-1' }))],
};

/** docs/operate/certificates.md lists these differences, and the next. No certificate here has a key identifier. */
const ACCEPTED_BY_GO_ONLY: Rejections = {
  'a certificate with the subject of its CA': [
    'SelfSigned',
    chain({ signer: root, bundle: [root], request: () => ({ commonName: 'root' }) }),
  ],
  'two CAs with one subject': ['WrongSignature', chain({ signer: root, bundle: [namesake, root] })],
  'an RSA key of 1,024 bits': ['WeakKey', fromIntermediate(() => ({ rsaBits: 1_024 }))],
  'nsCertType=client': ['WrongPurpose', fromIntermediate(() => ({ netscapeClient: true }))],
};

const REJECTED_BY_GO_ONLY: typeof ACCEPTED_BY_ALL = {
  'the name only as the common name': fromIntermediate((name) => ({ commonName: name, names: [] })),
  'an intermediate without basicConstraints': chain({ signer: unconstrained, bundle: [unconstrained] }),
};

function listAccepted(layouts: typeof ACCEPTED_BY_ALL, go: CertificateLayout['go']): readonly CertificateLayout[] {
  return Object.entries(layouts).map(([title, build]) => ({ title, go, problem: null, build }));
}

function listRejected(layouts: Rejections, go: CertificateLayout['go']): readonly CertificateLayout[] {
  return Object.entries(layouts).map(([title, [problem, build]]) => ({ title, go, problem, build }));
}

export const CERTIFICATE_LAYOUTS: readonly CertificateLayout[] = [
  ...listAccepted(ACCEPTED_BY_ALL, 'accepts'),
  ...listRejected(REJECTED_BY_ALL, 'rejects'),
  ...listRejected(ACCEPTED_BY_GO_ONLY, 'accepts'),
  ...listAccepted(REJECTED_BY_GO_ONLY, 'rejects'),
];
