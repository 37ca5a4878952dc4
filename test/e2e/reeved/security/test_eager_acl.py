# SPDX-License-Identifier: Apache-2.0
"""enableEagerACLCheck: a forbidden write takes no zxid. Apache: EagerACLFilterTest."""
import ensemble
import harness
import pytest
import zk

NONODE, NOAUTH, INVALIDACL = -101, -102, -114
ANY = zk.i32(-1)


@pytest.mark.omitif(harness.KIND != "reeve", reason="Apache's refusals overtake earlier writes")
def test_each_kind_of_member_refuses_without_a_transaction(make_ensemble):
    e = make_ensemble("RRRo", config={"enableEagerACLCheck": "true"}).start()
    foreign = [(zk.ALL, "digest", "other:x")]
    for m in e:
        path = f"/{m.sid}"
        set_data = zk.ustr(path) + zk.buf(b"") + ANY
        with ensemble.connect(m) as c:
            assert c.err(zk.SET_DATA, set_data) == NONODE
            made = c.call(zk.CREATE, zk.create_request(path, b"", foreign))
            for op, body, err in [
                    (zk.CREATE, zk.create_request(path + "/a"), NOAUTH),
                    (zk.CREATE2, zk.create_request(path + "/a"), NOAUTH),
                    (zk.DELETE, zk.ustr(path + "/a") + ANY, NOAUTH),
                    (zk.SET_DATA, set_data, NOAUTH),
                    (zk.SET_ACL, zk.ustr(path) + zk.acl(zk.OPEN_ACL) + ANY, NOAUTH),
                    (zk.CREATE, zk.create_request("/a", b"", [(zk.ALL, "auth", "")]), INVALIDACL)]:
                reply = c.call(op, body)
                assert (reply.err, reply.zxid) == (err, made.zxid)
            c.send(zk.DELETE, zk.ustr(path) + ANY)
            c.send(zk.CREATE, zk.create_request(path))
            c.send(zk.SET_DATA, set_data)
            assert [c.recv_reply(30).err for _ in range(3)] == [0, 0, 0]
