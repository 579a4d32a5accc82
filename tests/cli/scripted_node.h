// A loopback HTTP server that returns scripted responses and records requests.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include <Poco/Net/HTTPServer.h>

namespace vow::cli {

struct RecordedRequest {
  std::string method;
  std::string path;  // with its query
  std::string body;
  std::string member{};  // the Vow-Member header
};

class ScriptedNode {
 public:
  ScriptedNode();
  ~ScriptedNode();
  ScriptedNode(const ScriptedNode&) = delete;
  ScriptedNode& operator=(const ScriptedNode&) = delete;

  [[nodiscard]] std::string address() const;

  // Sets the response for a method and path. Other requests receive 404 not_found.
  void set_response(const std::string& method, const std::string& path, const std::string& body,
                    int status = 200);
  // Makes the node read the request and close the connection without responding.
  void drop_connection_on(const std::string& method, const std::string& path);
  // Makes the node report itself as the leader of a single-node cluster.
  void act_as_leader();

  [[nodiscard]] std::vector<RecordedRequest> requests() const;
  // Returns the requests other than GET.
  [[nodiscard]] std::vector<RecordedRequest> changes() const;

 private:
  friend class ScriptedHandler;
  struct Reply {
    int status = 200;
    std::string body;
    bool drop_connection = false;
  };
  [[nodiscard]] Reply handle(RecordedRequest request);

  mutable std::mutex mutex_;
  std::map<std::string, Reply> script_;
  std::vector<RecordedRequest> requests_;
  std::unique_ptr<Poco::Net::HTTPServer> server_;
};

}  // namespace vow::cli
