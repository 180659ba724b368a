//! A DNS server for the tests of discovery.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::rdata::{A, SRV};
use hickory_proto::rr::{Name, RData, Record};
use tokio::net::UdpSocket;

/// A DNS server on a loopback port, which answers with the records added so far.
#[derive(Clone, Default)]
pub struct Zone {
    records: Arc<Mutex<BTreeMap<String, Vec<RData>>>>,
}

impl Zone {
    /// Adds an A record.
    pub fn address(&self, name: &str, address: Ipv4Addr) {
        self.put(name, RData::A(A(address)));
    }

    /// Adds an SRV record.
    pub fn service(&self, name: &str, host: &str, port: u16) {
        let target = Name::from_ascii(format!("{host}.")).unwrap();
        self.put(name, RData::SRV(SRV::new(0, 0, port, target)));
    }

    fn put(&self, name: &str, data: RData) {
        self.records
            .lock()
            .unwrap()
            .entry(name.to_owned())
            .or_default()
            .push(data);
    }

    /// Starts the DNS server, and returns its address.
    pub async fn serve(&self) -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let zone = self.clone();
        tokio::spawn(async move {
            let mut buffer = [0; 1_500];
            loop {
                let (len, from) = socket.recv_from(&mut buffer).await.unwrap();
                let answer = zone.answer(Message::from_vec(&buffer[..len]).unwrap());
                socket.send_to(&answer.to_vec().unwrap(), from).await.unwrap();
            }
        });
        address
    }

    fn answer(&self, query: Message) -> Message {
        let mut answer = query.into_response();
        let question = answer.queries[0].clone();
        let name = question.name().to_ascii().to_ascii_lowercase();
        match self.records.lock().unwrap().get(name.trim_end_matches('.')) {
            None => answer.metadata.response_code = ResponseCode::NXDomain,
            Some(records) => {
                let asked_for = records
                    .iter()
                    .filter(|data| data.record_type() == question.query_type());
                for data in asked_for {
                    answer.add_answer(Record::from_rdata(question.name().clone(), 60, data.clone()));
                }
            }
        }
        answer.metadata.recursion_available = true;
        answer
    }
}

#[test]
fn the_server_of_the_test_answers_by_record_type() {
    use hickory_proto::rr::RecordType;

    let zone = Zone::default();
    zone.address("a.test", Ipv4Addr::LOCALHOST);
    let ask = |name: &str, kind| {
        let mut query = Message::query();
        query.add_query(hickory_proto::op::Query::query(Name::from_ascii(name).unwrap(), kind));
        let answer = zone.answer(query);
        (answer.metadata.response_code, answer.answers.len())
    };
    assert_eq!(ask("a.test.", RecordType::A), (ResponseCode::NoError, 1));
    assert_eq!(ask("a.test.", RecordType::AAAA), (ResponseCode::NoError, 0));
    assert_eq!(ask("b.test.", RecordType::A), (ResponseCode::NXDomain, 0));
}
