import { generate } from "selfsigned";
import type { TlsOptions } from "../../pkg/runtime/index.ts";

export interface Authority {
  readonly cert: string;
  readonly key: string;
}

export async function makeAuthority(
  name: string,
  options: { readonly notAfterDate?: Date; readonly ca?: Authority } = {},
): Promise<Authority> {
  const { cert, private: key } = await generate([{ name: "commonName", value: name }], {
    keyType: "ec",
    algorithm: "sha256",
    ...options,
    extensions: [
      { name: "basicConstraints", cA: true, critical: true },
      { name: "keyUsage", keyCertSign: true, cRLSign: true, critical: true },
    ],
  });
  return { cert, key };
}

export interface CertificateTraits {
  readonly usage?: { readonly serverAuth?: false; readonly clientAuth?: false };
  readonly ip?: string;
  readonly notBeforeDate?: Date;
  readonly notAfterDate?: Date;
}

/** Issues a certificate for 127.0.0.1 and the given DNS names. The first name is the subject. */
export async function issueCertificate(
  authority: Authority,
  name: string | readonly string[],
  uri?: string,
  subject: "CommonName" | "none" = "CommonName",
  { usage = {}, ip = "127.0.0.1", ...dates }: CertificateTraits = {},
): Promise<TlsOptions> {
  const names = [name].flat() as readonly string[];
  const attributes =
    subject === "none"
      ? [{ name: "organizationName", value: "nodes" }]
      : [{ name: "commonName", value: names[0] as string }];
  const { cert, private: key } = await generate(attributes, {
    keyType: "ec",
    algorithm: "sha256",
    ca: authority,
    ...dates,
    extensions: [
      { name: "basicConstraints", cA: false, critical: true },
      { name: "keyUsage", digitalSignature: true, critical: true },
      { name: "extKeyUsage", serverAuth: true, clientAuth: true, ...usage },
      {
        name: "subjectAltName",
        altNames: [
          ...names.map((value) => ({ type: 2 as const, value })),
          { type: 7, ip },
          ...(uri === undefined ? [] : [{ type: 6 as const, value: uri }]),
        ],
      },
    ],
  });
  return {
    certificate: cert,
    key,
    authority: authority.cert,
    verifyPeer: true,
    minVersion: "TLSv1.3",
  };
}
