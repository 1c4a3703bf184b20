---
# Concourse pipeline. docs/development/pipeline.md lists the variables and says which parts have been run.
resources:
- name: repo
  type: git
  source: {uri: ((git_uri)), branch: main, private_key: ((git_private_key))}
- name: image
  type: registry-image
  source: {repository: ((image))}
- name: midnight
  type: time
  source: {start: '00:00', stop: '01:00'}
# Tasks are stateless, so the local blobstore is kept in a bucket between releases. So is blobs/, because Debian removes
# old archives. Only these directories are extracted, so that write access to the bucket cannot replace a script.
- name: blobstore
  type: s3
  source:
    bucket: ((bucket))
    region_name: ((region))
    access_key_id: ((access_key_id))
    secret_access_key: ((secret_access_key))
    versioned_file: blobstore.tar
    initial_version: none
- name: tarball
  type: s3
  source:
    bucket: ((bucket))
    region_name: ((region))
    access_key_id: ((access_key_id))
    secret_access_key: ((secret_access_key))
    regexp: mariadb-galera-(.*).tgz
- name: compiled-tarball
  type: s3
  source:
    bucket: ((bucket))
    region_name: ((region))
    access_key_id: ((access_key_id))
    secret_access_key: ((secret_access_key))
    regexp: compiled/mariadb-galera-(.*).tgz
- name: stemcell
  type: bosh-io-stemcell
  source: {name: ((stemcell))}

jobs:
- name: test
  serial: true
  plan:
  - {get: repo, trigger: true}
  - {get: image}
  - {get: blobstore}
  - task: test
    image: image
    privileged: true
    timeout: 4h
    config:
      platform: linux
      inputs: [{name: repo}, {name: blobstore}]
      run: {dir: repo, path: bash, args: [-euc, 'ci/release unpack ../blobstore/blobstore.tar blobs; .ci/run']}

- name: qualify
  serial: true
  plan:
  - {get: midnight, trigger: true}
  - {get: repo, passed: [test]}
  - {get: image}
  - {get: blobstore}
  - task: qualify
    image: image
    privileged: true
    timeout: 48h
    config:
      platform: linux
      inputs: [{name: repo}, {name: blobstore}]
      run:
        dir: repo
        path: bash
        args:
        - -euc
        - |
          ci/setup all
          cargo install --locked cargo-fuzz
          ci/release unpack ../blobstore/blobstore.tar blobs
          ci/release deny
          ci/release qualify

- name: final-release
  serial: true
  plan:
  - {get: repo, passed: [qualify]}
  - {get: image}
  - {get: blobstore}
  - task: release
    image: image
    timeout: 1h
    config:
      platform: linux
      inputs: [{name: repo}, {name: blobstore}]
      outputs: [{name: repo}, {name: artifacts}]
      params: {NAME: ((git_name)), EMAIL: ((git_email))}
      run:
        dir: repo
        path: bash
        args:
        - -euc
        - |
          ci/setup packages
          version=$(grep -m 1 '^version' src/workspace.toml | cut -d '"' -f 2)
          ci/release unpack ../blobstore/blobstore.tar blobs .blobstore
          ci/release --final "$version" "../artifacts/mariadb-galera-$version.tgz"
          tar cf ../artifacts/blobstore.tar --hard-dereference .blobstore blobs
          git add CHANGELOG.md releases .final_builds
          git -c user.name="$NAME" -c user.email="$EMAIL" commit -m "Release $version"
          echo "v$version" >../artifacts/tag
  # Order matters: upload the blobs before the commit that references them, and push the commit before its tarball.
  - {put: blobstore, params: {file: artifacts/blobstore.tar}}
  - {put: repo, params: {repository: repo, tag: artifacts/tag}}
  - {put: tarball, params: {file: artifacts/*.tgz}}

# A director compiles a source release again for every stemcell version, which takes up to an hour.
- name: compiled-release
  serial: true
  plan:
  - {get: tarball, passed: [final-release], trigger: true}
  - {get: stemcell, trigger: true}
  - {get: repo}
  - {get: image}
  - task: export
    image: image
    timeout: 4h
    config:
      platform: linux
      inputs: [{name: repo}, {name: tarball}, {name: stemcell}]
      outputs: [{name: artifacts}]
      params:
        BOSH_ENVIRONMENT: ((bosh_environment))
        BOSH_CA_CERT: ((bosh_ca_cert))
        BOSH_CLIENT: ((bosh_client))
        BOSH_CLIENT_SECRET: ((bosh_client_secret))
      run: {dir: repo, path: bash, args: [-euc, 'ci/release export ../tarball/*.tgz ../stemcell/stemcell.tgz ../artifacts']}
  - {put: compiled-tarball, params: {file: artifacts/*.tgz}}
