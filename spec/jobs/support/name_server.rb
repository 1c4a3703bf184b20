# frozen_string_literal: true

# A stub DNS server that resolves `q-N.x.bosh` to 10.0.0.2N. Usage: `ruby name_server.rb ADDRESS`.
require 'resolv'
require 'socket'

address = Resolv::DNS::Resource::IN::A
socket = UDPSocket.new
socket.bind(ARGV.fetch(0), 53)
loop do
  text, from = socket.recvfrom(1024)
  question = Resolv::DNS::Message.decode(text)
  answer = Resolv::DNS::Message.new(question.id)
  answer.qr = answer.ra = 1
  question.each_question do |name, type|
    answer.add_question(name, type)
    answer.add_answer(name, 5, address.new("10.0.0.2#{name.to_s[/\d/]}")) if type == address
  end
  socket.send(answer.encode, 0, from[3], from[1])
end
